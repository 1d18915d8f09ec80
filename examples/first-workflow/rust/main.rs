//! The tasks of the workflow `signup`.

use orbit_sdk::{Context, Failure, Worker};
use serde::{Deserialize, Serialize};

#[cfg(test)]
mod tests;

#[derive(Deserialize, Serialize)]
struct User {
    email: String,
}

#[derive(Serialize)]
struct Account {
    id: String,
}

#[derive(Deserialize)]
struct Mail {
    to: String,
}

async fn create_account(user: User, context: Context) -> Result<Account, Failure> {
    // A task can arrive twice. Give the key to your database or service, so that it can ignore the repeat.
    println!("creating an account for {} with the key {}", user.email, context.task().idempotency_key);
    Ok(Account { id: format!("user:{}", user.email) })
}

async fn delete_account(user: User, _: Context) -> Result<(), Failure> {
    println!("deleting the account of {}", user.email);
    Ok(())
}

async fn send_mail(mail: Mail, _: Context) -> Result<(), Failure> {
    if !mail.to.contains('@') {
        return Err(Failure::new("BAD_ADDRESS", format!("{} is not an email address", mail.to)).non_retryable());
    }
    println!("asking {} to confirm", mail.to);
    Ok(())
}

fn worker(addresses: &str) -> Worker {
    Worker::new(addresses)
        .task("accounts.create", "1.0.0", create_account)
        .task("accounts.delete", "1.0.0", delete_account)
        .task("mail.send", "1.0.0", send_mail)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let addresses = std::env::var("ORBIT_ADDRESSES").unwrap_or("127.0.0.1:7401".into());
    Ok(worker(&addresses).run().await?)
}
