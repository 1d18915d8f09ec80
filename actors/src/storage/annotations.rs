//! Annotations: facts about a run that are stored in its record instead of its history.

use orbit_wire::api as pb;
use orbit_wire::engine::run_annotation::Fact;
use orbit_wire::engine::{Migration, RefusedMigration, RunAnnotation, RunRecord};
use workflow::internal::CollectTree;
use workflow::internal::working::Run;

/// Limit of a run's annotations, because every load of the run reads them.
pub(crate) const ANNOTATIONS_MAX: usize = 100;

/// The migrations among the annotations, each with the number of the event that it follows.
pub(crate) fn migrations(annotations: &[RunAnnotation]) -> impl Iterator<Item = (u64, &Migration)> {
    annotations.iter().filter_map(|annotation| match &annotation.fact {
        Some(Fact::Migration(migration)) => Some((annotation.seq, migration)),
        _ => None,
    })
}

/// Gives a loaded run what only its record has.
pub(crate) fn restore(run: Run, record: &RunRecord) -> Run {
    let revised = migrations(&record.annotations).flat_map(|(_, migration)| migration.revised_steps.iter().cloned());
    let run = run.with_key_seed(record.key_seed).with_retired_keys(record.retired_keys.iter().copied().collect_tree());
    run.with_rules(record.rules).with_revised_steps(revised)
}

/// The refusal, if the run could not begin on the version chosen for it. It is returned until an operator chooses
/// another version.
pub(crate) fn refused_migration(annotations: &[RunAnnotation]) -> Option<&RefusedMigration> {
    match annotations.last()?.fact.as_ref()? {
        Fact::RefusedMigration(refused) => Some(refused),
        _ => None,
    }
}

/// The annotations in the form of the API.
pub(crate) fn public(record: &RunRecord) -> Vec<pb::Annotation> {
    let convert = |RunAnnotation { seq, timestamp_ms, fact }| {
        let of_type = |name: &str| pb::Annotation { r#type: name.to_owned(), seq, timestamp_ms, ..Default::default() };
        Some(match fact? {
            Fact::Migration(migration) => pb::Annotation {
                from_version: Some(migration.from_version),
                from_definition_hash: Some(migration.from_definition_hash),
                version: Some(migration.version),
                definition_hash: Some(migration.definition_hash),
                revised_steps: migration.revised_steps,
                ..of_type("migration")
            },
            Fact::RefusedMigration(RefusedMigration { version, message }) => {
                pb::Annotation { version: Some(version), message: Some(message), ..of_type("migration_refused") }
            }
            Fact::Rerun(origin) => pb::Annotation {
                origin_execution_id: Some(origin.execution_id),
                origin_run: Some(origin.run),
                from_step: Some(origin.from_step),
                with_input: origin.with_input.then_some(true),
                ..of_type("rerun")
            },
        })
    };
    record.annotations.iter().cloned().filter_map(convert).collect()
}
