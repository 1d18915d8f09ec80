//! The program in the README.

#![allow(clippy::print_stdout)]

use orbit_sdk::{Client, Context, Failure, Worker};
use serde::{Deserialize, Serialize};

const WORKFLOW: &str = r#"
name: checkout
version: 1.0.0
tasks: {payments.charge: {version: 1.0.0}}
steps: [{id: charge, task: payments.charge, input: "${input}"}]
result: "${steps.charge.output}"
"#;

#[derive(Deserialize, Serialize)]
struct Order {
    cents: u64,
}

async fn charge(order: Order, context: Context) -> Result<String, Failure> {
    if order.cents > 10_000 {
        return Err(Failure::new("CARD_REFUSED", "over the limit").non_retryable());
    }
    eprintln!("idempotency key for the bank: {}", context.task().idempotency_key);
    Ok(format!("charged {} cents", order.cents))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let addresses = std::env::var("ORBIT_ADDRESSES").unwrap_or("127.0.0.1:7401".into()); // comma-separated
    let worker = Worker::new(&addresses).id("shop-1").slots(8).task("payments.charge", "1.0.0", charge);
    // A standalone worker calls `worker.run().await`, which returns after SIGTERM or Ctrl-C.
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let worker = tokio::spawn(worker.run_until(stopped));

    let client = Client::new(&addresses)?;
    client.deploy(WORKFLOW).await?;
    let receipt: String = client.start("checkout", Order { cents: 500 }).id("o-1").result().await?;
    println!("{receipt}");

    drop(stop);
    Ok(worker.await??)
}
