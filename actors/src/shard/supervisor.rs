//! The root actor of a node. It starts the shard actors and restarts those that crash.

use std::collections::HashMap;
use std::marker::PhantomData;
use std::sync::Arc;

use orbit_raft::Environment;
use ractor::{Actor, ActorId, ActorProcessingErr, ActorRef, SupervisionEvent};

use super::{Shard, ShardActor, ShardArgs};
use crate::id::ShardId;

#[derive(Debug)]
pub(crate) struct Supervisor<E>(PhantomData<fn() -> E>);

impl<E> Default for Supervisor<E> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

#[derive(Debug)]
pub(crate) struct SupervisorState<E: Environment> {
    shards: Vec<Arc<Shard<E>>>,
    by_actor: HashMap<ActorId, ShardId>,
}

impl<E: Environment> Actor for Supervisor<E> {
    type Msg = ();
    type State = SupervisorState<E>;
    type Arguments = Vec<Arc<Shard<E>>>;

    async fn pre_start(
        &self,
        myself: ActorRef<()>,
        shards: Vec<Arc<Shard<E>>>,
    ) -> Result<SupervisorState<E>, ActorProcessingErr> {
        let mut supervised = SupervisorState { shards: shards.clone(), by_actor: HashMap::new() };
        for shard in &shards {
            supervised.start(&myself, shard).await?;
        }
        Ok(supervised)
    }

    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<()>,
        event: SupervisionEvent,
        state: &mut SupervisorState<E>,
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorFailed(actor, error) = event
            && let Some(shard) = state.by_actor.remove(&actor.get_id())
        {
            tracing::error!(shard, %error, "INTERNAL: a shard crashed; restarting it");
            let shard = Arc::clone(&state.shards[usize::from(shard)]);
            shard.context.dispatcher.resign(shard.context.shard);
            state.start(&myself, &shard).await?;
        }
        Ok(())
    }
}

impl<E: Environment> SupervisorState<E> {
    async fn start(&mut self, myself: &ActorRef<()>, shard: &Arc<Shard<E>>) -> Result<(), ActorProcessingErr> {
        let args = ShardArgs {
            context: Arc::clone(&shard.context),
            leads: shard.leads.clone(),
            resident_max: shard.resident_max,
            resident_bytes_max: shard.resident_bytes_max,
        };
        let (actor, _) = Actor::spawn_linked(None, ShardActor::<E>::default(), args, myself.get_cell()).await?;
        self.by_actor.insert(actor.get_id(), shard.context.shard);
        shard.actor.send_replace(Some(actor));
        Ok(())
    }
}
