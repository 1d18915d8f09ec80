//! The gRPC methods, each with the operation that it shares with HTTP.

use crate::gateway::http::route::Operation;

pub(crate) const METHODS: &[(&str, Operation)] = &[
    ("/orbit.api.v1.OrbitService/RegisterWorkflows", Operation::Deploy),
    ("/orbit.api.v1.OrbitService/ListWorkflows", Operation::Workflows),
    ("/orbit.api.v1.OrbitService/GetWorkflow", Operation::Workflow),
    ("/orbit.api.v1.OrbitService/StartExecution", Operation::Start),
    ("/orbit.api.v1.OrbitService/ListExecutions", Operation::List),
    ("/orbit.api.v1.OrbitService/GetExecution", Operation::Show),
    ("/orbit.api.v1.OrbitService/GetHistory", Operation::History),
    ("/orbit.api.v1.OrbitService/WaitExecution", Operation::Wait),
    ("/orbit.api.v1.OrbitService/CancelExecution", Operation::Cancel),
    ("/orbit.api.v1.OrbitService/SignalExecution", Operation::Signal),
    ("/orbit.api.v1.OrbitService/QueryExecution", Operation::Query),
    ("/orbit.api.v1.OrbitService/PauseExecution", Operation::Pause),
    ("/orbit.api.v1.OrbitService/ResumeExecution", Operation::Resume),
    ("/orbit.api.v1.OrbitService/RedriveExecution", Operation::Redrive),
    ("/orbit.api.v1.OrbitService/DeleteExecution", Operation::Delete),
    ("/orbit.api.v1.OrbitService/StartBatch", Operation::StartBatch),
    ("/orbit.api.v1.OrbitService/GetBatch", Operation::Batch),
    ("/orbit.api.v1.OrbitService/StopBatch", Operation::StopBatch),
    ("/orbit.api.v1.OrbitService/GetCluster", Operation::Cluster),
    ("/orbit.api.v1.OrbitService/GetClusterPlan", Operation::Plan),
    ("/orbit.api.v1.OrbitService/TransferLeadership", Operation::Transfer),
    ("/orbit.api.v1.OrbitService/LeaveCluster", Operation::Leave),
    ("/orbit.api.v1.OrbitService/RaiseCluster", Operation::Raise),
    ("/orbit.api.v1.OrbitService/DrainNode", Operation::Drain),
    ("/orbit.api.v1.OrbitService/CheckCluster", Operation::Check),
    ("/orbit.api.v1.PayloadService/GetInput", Operation::Input),
    ("/orbit.api.v1.PayloadService/GetOutput", Operation::Output),
    ("/orbit.worker.v1.WorkerService/Register", Operation::Register),
    ("/orbit.worker.v1.WorkerService/Heartbeat", Operation::Heartbeat),
    ("/orbit.worker.v1.WorkerService/Poll", Operation::Poll),
    ("/orbit.worker.v1.WorkerService/Complete", Operation::Complete),
    ("/orbit.worker.v1.WorkerService/Fail", Operation::Fail),
    ("/orbit.worker.v1.WorkerService/TaskHeartbeat", Operation::TaskHeartbeat),
    ("/orbit.worker.v1.WorkerService/Unregister", Operation::Unregister),
    ("/orbit.worker.v1.WorkerService/Work", Operation::Poll),
    ("/grpc.health.v1.Health/Check", Operation::Health),
    ("/grpc.health.v1.Health/Watch", Operation::Health),
    ("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", Operation::OpenApi),
    ("/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", Operation::OpenApi),
];

pub(super) fn find(path: &str) -> Option<(&'static str, Operation)> {
    METHODS.iter().find(|(known, _)| *known == path).copied()
}

#[cfg(test)]
mod tests {
    use prost::Message;

    #[test]
    fn every_public_method_is_listed() {
        let files = prost_types::FileDescriptorSet::decode(orbit_proto::DESCRIPTORS).unwrap().file;
        let mut paths = Vec::new();
        for file in files.iter().filter(|file| ["orbit.api.v1", "orbit.worker.v1"].contains(&file.package())) {
            for service in &file.service {
                let prefix = format!("/{}.{}", file.package(), service.name());
                paths.extend(service.method.iter().map(|method| format!("{prefix}/{}", method.name())));
            }
        }
        let mut listed: Vec<_> =
            super::METHODS.iter().map(|row| row.0).filter(|path| path.starts_with("/orbit")).collect();
        paths.sort();
        listed.sort_unstable();
        assert_eq!(paths, listed);
    }
}
