//! Predicts which executions would refuse the action of a batch, and names the action that fits them.

use std::cmp::Reverse;
use std::time::Duration;

use orbit_wire::api as pb;
use orbit_wire::engine::BatchRedrive;
use orbit_wire::engine::batch_record::Action;
use tokio::time::timeout;

use super::EngineCore;
use crate::api::Redrive;
use crate::background::batch_action::predict_findings;
use crate::error::{Code, Error, Result};
use crate::failure::{describe_refused_migration, is_transient};
use crate::format;
use crate::queries::migration::PreviewAction;
use crate::routing::{BatchFindings, BatchTerms};
use crate::storage::read::problems::recovery::{Phase, RecoveryState};

/// Maximum executions that are tested.
const SAMPLE_MAX: usize = 100;
/// Maximum warnings in the reason why an execution needs consent.
const WARNINGS_MAX: usize = 3;

/// Maximum causes of failures that get advice.
const ADVISED_MAX: usize = 5;
/// Maximum time that a report of problems waits for advice.
const ADVICE_TIMEOUT: Duration = Duration::from_secs(2);

impl EngineCore {
    /// Previews a redrive of one execution per cause of failure, so that a report never advises one that is refused.
    pub async fn add_advice(&self, problems: &mut pb::ListProblemsResponse) {
        let Some(failed) = problems.groups.iter_mut().find(|group| group.kind == "failed") else { return };
        let causes = failed.causes.iter().take(ADVISED_MAX);
        let previews = Vec::from_iter(causes.map(|cause| timeout(ADVICE_TIMEOUT, self.advice(&cause.execution_id))));
        let found = futures::future::join_all(previews).await;
        for (cause, advice) in failed.causes.iter_mut().zip(found) {
            cause.advice = advice.ok().and_then(Result::ok);
        }
    }

    async fn advice(&self, id: &str) -> Result<String> {
        let shard = self.shard(id)?;
        let redrive = Redrive { execution_id: id.to_owned(), steps: None, action: None, output: None };
        match shard.preview(id, PreviewAction::Redrive(redrive)).await {
            Ok(_) => Ok("redrive".to_owned()),
            Err(error) if error.code == Code::NotRedrivable => match shard.recovery_state(id).await? {
                RecoveryState { parent: None, phase: Phase::Failed } => Ok("rerun".to_owned()),
                _ => Err(error),
            },
            Err(error) => Err(error),
        }
    }

    pub(super) async fn predict_batch(&self, action: &Action, ids: &[String]) -> Result<pb::BatchPrediction> {
        let mut prediction = pb::BatchPrediction::default();
        for id in ids.iter().take(SAMPLE_MAX) {
            prediction.tested += 1;
            let mut new = match self.try_action(action, id).await {
                Ok(Ok(findings)) => {
                    add_consent(&mut prediction.needs_consent, id, &findings);
                    continue;
                }
                Ok(Err(refusal)) => refusal,
                Err(error) if is_transient(&error) => return Err(error),
                Err(error) => self.with_alternative(action, id, error).await?,
            };
            // Take the id out of the message, so that executions with the same reason form one group.
            new.message = new.message.replacen(&format!(" {id} "), " ID ", 1);
            new.execution_ids.push(id.clone());
            let reason =
                |one: &pb::PredictedRefusal| (one.message.clone(), one.alternative.clone(), one.parent_ids.is_empty());
            match prediction.refusals.iter_mut().find(|group| reason(group) == reason(&new)) {
                Some(group) => {
                    new.parent_ids.retain(|parent| !group.parent_ids.contains(parent));
                    group.parent_ids.extend(new.parent_ids);
                    group.execution_ids.extend(new.execution_ids);
                }
                None => prediction.refusals.push(new),
            }
        }
        prediction.refusals.sort_by_key(|group| Reverse(group.execution_ids.len()));
        prediction.needs_consent.sort_by_key(|group| Reverse(group.execution_ids.len()));
        Ok(prediction)
    }

    /// Returns the findings or a refusal for which no other action helps, or fails with the action's error.
    async fn try_action(&self, action: &Action, id: &str) -> Result<Result<BatchFindings, pb::PredictedRefusal>> {
        let shard = self.shard(id)?;
        match action {
            Action::Rerun(rerun) => self.rerun_once(id, rerun, &BatchTerms::default(), true).await.map(Ok),
            _ if shard.run_record(id, None).await?.successor.is_some() => {
                Ok(Err(refusal(Code::NotRedrivable.as_str(), "a batch skips a superseded execution".to_owned())))
            }
            Action::Redrive(redrive) => match self.preview_as(&preview_request(id, redrive), &|_| false).await? {
                Ok(_) => predict_findings(&self.router()?, action, id).await.map(Ok),
                Err(refused) => Ok(Err(refusal("NOT_MIGRATABLE", describe_refused_migration(&refused)))),
            },
            Action::RetryNow(_) => shard.recovery_state(id).await?.backing_off().map(|_| Ok(BatchFindings::default())),
            _ => Ok(Ok(BatchFindings::default())),
        }
    }

    async fn with_alternative(&self, action: &Action, id: &str, error: Error) -> Result<pb::PredictedRefusal> {
        let (shard, mut refusal) = (self.shard(id)?, refusal(error.code.as_str(), error.message));
        // The options of a redrive may be the reason, and no other action takes them.
        let has_options =
            matches!(action, Action::Redrive(one) if one.has_steps || !matches!(one.action(), "" | "retry"));
        if error.code != Code::NotRedrivable || has_options || shard.require_format(format::BULK_RECOVERY).is_err() {
            return Ok(refusal);
        }
        let RecoveryState { parent, phase } = shard.recovery_state(id).await?;
        let alternative = match (phase, action) {
            (Phase::Failed, _) if parent.is_some() => {
                refusal.parent_ids.extend(parent);
                "redrive"
            }
            (Phase::Failed | Phase::Suspended, Action::RetryNow(_)) => "redrive",
            (Phase::Failed, _) => "rerun",
            (Phase::BackingOff(_), _) => "retry_now",
            (Phase::Paused, _) => "resume",
            (Phase::Suspended | Phase::Other, _) => return Ok(refusal),
        };
        Ok(pb::PredictedRefusal { alternative: Some(alternative.to_owned()), ..refusal })
    }
}

/// Adds an execution that needs consent to the group with its reason.
fn add_consent(groups: &mut Vec<pb::PredictedConsent>, id: &str, findings: &BatchFindings) {
    if !findings.needs_consent {
        return;
    }
    // The id of a child begins with that of its parent.
    let reason = findings.warnings[..findings.warnings.len().min(WARNINGS_MAX)].join("; ");
    let message = reason.replace(&format!(" {id} "), " ID ").replace(&format!(" {id}."), " ID.");
    match groups.iter_mut().find(|group| group.message == message) {
        Some(group) => group.execution_ids.push(id.to_owned()),
        None => groups.push(pb::PredictedConsent { message, execution_ids: vec![id.to_owned()] }),
    }
}

fn refusal(code: &str, message: String) -> pb::PredictedRefusal {
    pb::PredictedRefusal { code: code.to_owned(), message, ..Default::default() }
}

fn preview_request(id: &str, redrive: &BatchRedrive) -> pb::PreviewCommandRequest {
    pb::PreviewCommandRequest {
        execution_id: id.to_owned(),
        action: "redrive".to_owned(),
        steps: redrive.steps.clone(),
        redrive_action: redrive.action.clone(),
        output: redrive.output.clone(),
        version: redrive.migrate.as_ref().map(|target| target.version.clone()),
        drop_compensations: redrive.migrate.as_ref().map(|target| target.drop_compensations),
        ..Default::default()
    }
}
