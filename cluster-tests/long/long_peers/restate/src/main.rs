//! Two Restate workflows of three steps, each of which returns its input. The argument is the address to listen on.

use restate_sdk::prelude::*;
use serde_json::Value;

const STEPS: usize = 3;

/// Runs its steps in its own process, and journals their results.
struct LocalSteps;

#[restate_sdk::workflow]
impl LocalSteps {
    #[handler]
    async fn run(&self, context: WorkflowContext<'_>, mut value: Json<Value>) -> HandlerResult<Json<Value>> {
        for _ in 0..STEPS {
            value = context.run(|| async move { Ok(value) }).await?;
        }
        Ok(value)
    }
}

/// Calls another service through the server for each step, as Orbit dispatches a task to a worker.
struct RemoteSteps;

#[restate_sdk::workflow]
impl RemoteSteps {
    #[handler]
    async fn run(&self, context: WorkflowContext<'_>, mut value: Json<Value>) -> HandlerResult<Json<Value>> {
        for _ in 0..STEPS {
            value = context.service_client::<TaskClient>().echo(value).call().await?;
        }
        Ok(value)
    }
}

struct Task;

#[restate_sdk::service]
impl Task {
    #[handler]
    async fn echo(&self, _context: Context<'_>, input: Json<Value>) -> HandlerResult<Json<Value>> {
        Ok(input)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let address = std::env::args().nth(1).ok_or("usage: restate-workload IP:PORT")?.parse()?;
    let endpoint = Endpoint::builder().bind(LocalSteps).bind(RemoteSteps).bind(Task).build();
    HttpServer::new(endpoint).listen_and_serve(address).await;
    Ok(())
}
