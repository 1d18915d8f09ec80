use std::collections::HashMap;
use std::time::Duration;

use orbit_sdk::testing::DevNode;

use super::{User, worker};

#[tokio::test]
async fn confirmed_user_keeps_the_account() -> Result<(), Box<dyn std::error::Error>> {
    let mut node = DevNode::start().await?;
    let client = node.client()?;
    client.deploy(&std::fs::read_to_string("workflows/signup.yaml")?).await?;
    node.run(worker(node.address()));

    let signup = client.start("signup", User { email: "ann@example.com".into() }).await?;
    signup.signal("confirm", ()).await?;
    let result: HashMap<String, String> = tokio::time::timeout(Duration::from_secs(30), signup.result()).await??;
    assert_eq!(result["account"], "user:ann@example.com");
    Ok(node.stop().await?)
}
