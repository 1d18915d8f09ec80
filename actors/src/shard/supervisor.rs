//! The root actor of a replica. It starts the shard actor, and restarts it after a crash.

use std::sync::Arc;

use ractor::{Actor, ActorProcessingErr, ActorRef, SupervisionEvent};

use super::{Shard, ShardActor, ShardArgs};

#[derive(Debug)]
pub(crate) struct Supervisor;

impl Actor for Supervisor {
    type Msg = ();
    type State = Arc<Shard>;
    type Arguments = Arc<Shard>;

    async fn pre_start(&self, myself: ActorRef<()>, shard: Arc<Shard>) -> Result<Self::State, ActorProcessingErr> {
        start(&myself, &shard).await?;
        Ok(shard)
    }

    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<()>,
        event: SupervisionEvent,
        shard: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorFailed(_, error) = event {
            tracing::error!(shard = shard.context.shard, %error, "INTERNAL: a shard crashed; restarting it");
            shard.context.dispatcher.resign(shard.context.shard);
            start(&myself, shard).await?;
        }
        Ok(())
    }
}

async fn start(supervisor: &ActorRef<()>, shard: &Shard) -> Result<(), ActorProcessingErr> {
    let args = ShardArgs {
        context: Arc::clone(&shard.context),
        leads: shard.leads.clone(),
        resident_max: shard.resident_max,
        resident_bytes_max: Arc::clone(&shard.resident_bytes_max),
    };
    let (actor, _) = Actor::spawn_linked(None, ShardActor, args, supervisor.get_cell()).await?;
    shard.actor.send_replace(Some(actor));
    Ok(())
}
