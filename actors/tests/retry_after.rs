//! A worker's retry delay is stored only from cluster format 4 on.

use orbit_actors::api::Fail;
use orbit_actors::format::knows;
use orbit_raft::SupportedFormats;

use crate::support::{begin, close, deploy, end, open, poll, register, settings, start};

const DOCUMENT: &str = r#"
name: busy
version: 1.0.0
tasks: {k.call: {version: 1.0.0}}
steps:
- id: a
  task: k.call
  retry: {max_attempts: 1}
  on_failure: [{when: "error.details['$retry_after_ms'] == 5000", then: continue}]
"#;

#[tokio::test(flavor = "multi_thread")]
async fn retry_delay_is_ignored_before_format_4() {
    for (format, status) in [(3, "FAILED"), (4, "COMPLETED")] {
        let (directory, mut settings) = (tempfile::tempdir().unwrap(), settings(1));
        settings.knows = SupportedFormats { format, ..knows() };
        let node = open(directory.path(), settings).await;
        deploy(&node, DOCUMENT).await;
        let session = register(&node, "w", &["k.call"]).await;
        assert!(begin(&node, start("busy", "x", "{}")).await);
        let fail = Fail {
            token: poll(&node, &session).await.token,
            error_code: "BUSY".to_owned(),
            error_message: String::new(),
            retryable: true,
            unknown: false,
            details: None,
            worker_session_id: None,
            free_slots: 0,
        };
        assert!(node.fail_with_delay(fail, 5_000).await.unwrap().accepted);
        assert_eq!(end(&node, "x").await, status);
        close(node).await;
    }
}
