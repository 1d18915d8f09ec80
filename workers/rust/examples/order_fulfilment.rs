//! Runs the tasks of examples/order-fulfilment/order-fulfilment.yaml, for the nodes in `ORBIT_ADDRESSES`.

#![allow(clippy::print_stdout)]

use std::collections::BTreeSet;

use orbit_sdk::{Context, Error, Failure, Worker};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

#[derive(Deserialize)]
struct Request {
    order: String,
    #[serde(default)]
    country: String,
}

/// Stands in for the records by which a bank, warehouse or carrier detects a repeated request.
static APPLIED: Mutex<BTreeSet<String>> = Mutex::const_new(BTreeSet::new());

/// Has its effect once per idempotency key, and returns a reference named `field`.
async fn service(field: &str, request: Request, context: Context) -> Result<Value, Failure> {
    let task = context.task();
    if APPLIED.lock().await.insert(task.idempotency_key.clone()) {
        println!("{} {}", task.name, request.order);
    }
    Ok(json!({field: format!("{field}-{}", request.order)}))
}

async fn book(request: Request, context: Context) -> Result<Value, Failure> {
    if !["DE", "FR", "NO", "SE"].contains(&request.country.as_str()) {
        return Err(Failure::new("DESTINATION_REFUSED", format!("no parcels to {}", request.country)).non_retryable());
    }
    service("parcel", request, context).await
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let returning = |field| move |request, context| service(field, request, context);
    Worker::new(std::env::var("ORBIT_ADDRESSES").unwrap_or("127.0.0.1:7401".into()))
        .id("shop-1")
        .task("stock.reserve", "1.0.0", returning("reservation"))
        .task("stock.release", "1.0.0", returning("release"))
        .task("payments.charge", "1.0.0", returning("charge"))
        .task("payments.refund", "1.0.0", returning("refund"))
        .task("shipping.book", "1.0.0", book)
        .task("shipping.cancel", "1.0.0", returning("cancellation"))
        .task("mail.confirm", "1.0.0", returning("mail"))
        .run()
        .await
}
