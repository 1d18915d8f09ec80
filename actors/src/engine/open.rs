//! Start-up of the engine: its groups, actors and background tasks.

use std::sync::{Arc, RwLock, Weak};
use std::time::Duration;

use orbit_raft::{Environment, Group, Leadership, NodeId, PeerAddress, RaftNode};
use ractor::Actor;
use tokio::sync::{Mutex, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::answer::Answering;
use super::{Crew, Engine, Inner, Running, Settings, announce, batch, keeper, lookout, shipper, steward};
use crate::condition::Conditions;
use crate::definitions::Definitions;
use crate::desk::Desk;
use crate::error::{Code, Error, Result};
use crate::format::Formats;
use crate::found;
use crate::remote::Cluster;
use crate::shard::Context;
use crate::supervisor::{Shard, Supervisor};
use crate::telemetry::trace::exporter;
use crate::telemetry::{Telemetry, Tracing, backlog};

/// How often the desk looks at its time-outs at least.
const TICK: Duration = Duration::from_millis(200);

impl<E: Environment> Engine<E> {
    /// Opens the groups of a node: the one above the shards, and the shards. With `create` a cluster of this one node,
    /// which its peers would reach there, is made first if there is none.
    ///
    /// # Errors
    /// The groups do not open, or there is no cluster.
    pub async fn open(node: RaftNode<E>, settings: Settings, create: Option<PeerAddress>) -> Result<Self> {
        Self::open_traced(node, settings, create, None).await
    }

    /// Like [`Engine::open`], and exports execution traces.
    #[doc(hidden)]
    pub async fn open_traced(
        node: RaftNode<E>,
        settings: Settings,
        create: Option<PeerAddress>,
        tracing: Option<Tracing>,
    ) -> Result<Self> {
        let telemetry = Arc::new(Telemetry::new(node.instruments().clone(), tracing));
        let (identity, stale) = (*node.identity(), node.stale());
        let conditions = Conditions::new(identity.node, settings.disk_limits);
        // Before anything is taken or led.
        lookout::measure::<E>(&settings.disk, &conditions).await;
        let cluster = Cluster::new(node.caller(), settings.leader_timeout, conditions);
        let (clocks, formats) = (node.peer_clocks(), Formats::new());
        let founded = found::open(&node, &settings, &formats, create).await?;
        let desk = Desk::new(settings.of_desk());
        let crew = Crew::new(cluster.clone(), desk.clone(), founded.meta.clone());
        let definitions = Definitions::new(founded.meta, cluster.clone());
        // The number of shards is a u16.
        let count = founded.shards.len() as u16;
        let shard = |(number, group): (usize, Group<E>)| {
            let (number, desk, definitions) = ((number as u16, count), desk.clone(), definitions.clone());
            let (crew, limits) = (Arc::clone(&crew), settings.of_context());
            let context = Context::new(number, group, desk, definitions, crew, Arc::clone(&telemetry), limits);
            Arc::new(Shard {
                context: Arc::new(context),
                actor: watch::Sender::new(None),
                leads: watch::Sender::new(false),
                alive_max: settings.alive_max,
                alive_bytes_max: settings.alive_bytes_max,
            })
        };
        let shards: Vec<_> = founded.shards.into_iter().enumerate().map(shard).collect();
        let spawned = Actor::spawn(None, Supervisor::<E>::default(), shards.clone()).await;
        let (supervisor, _) = spawned.map_err(|error| Error::new(Code::Internal, error.to_string()))?;
        let ticker = tokio::spawn(tick(desk.clone()));
        let ready = watch::Sender::new(false);
        let readying = tokio::spawn(become_ready(shards.clone(), cluster.me, ready.clone()));
        Ok(Self(Arc::new_cyclic(|engine| {
            node.answer_with(Arc::new(Answering(engine.clone())));
            crew.begin(engine.clone());
            let mut helpers = spawn_tasks(engine, definitions.meta(), &shards);
            helpers.push(tokio::spawn(Arc::clone(&crew).tell()));
            helpers.push(tokio::spawn(Arc::clone(&crew).tell_demand()));
            helpers.push(tokio::spawn(lookout::run(engine.clone(), settings.disk.clone(), clocks)));
            let engine = engine.clone();
            backlog::register(telemetry.instruments.meter(), move || super::telemetry::backlog(&engine));
            let (checking, replicas, holds) = Default::default();
            let running = Running {
                cluster,
                formats,
                crew,
                desk,
                definitions,
                shards,
                checking,
                replicas,
                holds,
                cut_off: watch::Sender::new(None),
                supervisor,
                ticker,
                readying,
                helpers,
            };
            let (node, running) = (Mutex::new(Some(node)), RwLock::new(Some(Arc::new(running))));
            let outgrown = watch::Sender::new(None);
            Inner { node, running, settings, identity, ready, outgrown, stale }
        })))
    }
}

/// Starts the background tasks of all groups.
fn spawn_tasks<E: Environment>(
    engine: &Weak<Inner<E>>,
    meta: &Group<E>,
    shards: &[Arc<Shard<E>>],
) -> Vec<JoinHandle<()>> {
    let mut tasks = vec![
        tokio::spawn(announce::run(engine.clone(), meta.clone())),
        tokio::spawn(steward::run(engine.clone(), meta.clone())),
    ];
    for shard in shards {
        tasks.push(tokio::spawn(keeper::run(Arc::clone(shard))));
        tasks.push(tokio::spawn(steward::run(engine.clone(), shard.context.group.clone())));
        tasks.push(tokio::spawn(shipper::run(engine.clone(), Arc::clone(shard))));
        tasks.push(tokio::spawn(batch::run(engine.clone(), Arc::clone(shard))));
        let tracing = shard.context.telemetry.tracing.clone();
        tasks.extend(tracing.map(|tracing| tokio::spawn(exporter::run(Arc::clone(shard), tracing))));
    }
    tasks
}

async fn tick(desk: Desk) {
    loop {
        let next = desk.tick(Instant::now());
        tokio::time::sleep_until(next.min(Instant::now() + TICK)).await;
    }
}

/// Ready: each shard is led, here or elsewhere.
async fn become_ready<E: Environment>(shards: Vec<Arc<Shard<E>>>, me: NodeId, ready: watch::Sender<bool>) {
    for shard in shards {
        let (mut leads, mut leadership) = (shard.leads.subscribe(), shard.context.group.leadership());
        let elsewhere = |now: &Leadership| matches!(now, Leadership::Follower { leader: Some(node) } if *node != me);
        tokio::select! {
            led = leads.wait_for(|leads| *leads) => if led.is_err() { return },
            led = leadership.wait_for(elsewhere) => if led.is_err() { return },
        }
    }
    ready.send_replace(true);
}
