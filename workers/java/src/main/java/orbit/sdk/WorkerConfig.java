package orbit.sdk;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import orbit.worker.v1.Worker.RegisterRequest;
import orbit.worker.v1.Worker.TaskContract;

/** The settings of a running worker. */
record WorkerConfig(
        Endpoint endpoint,
        String id,
        int slots,
        Duration grace,
        SessionFile sessionFile,
        TaskOptions taskOptions,
        Metrics metrics,
        Map<TaskContract, TaskDefinition<?>> tasks) {
    static TaskContract contract(String name, String version) {
        return TaskContract.newBuilder()
                .setTaskName(name)
                .setContractVersion(version)
                .build();
    }

    RegisterRequest.Builder newHello() {
        String version = Objects.requireNonNullElse(getClass().getPackage().getImplementationVersion(), "unknown");
        return RegisterRequest.newBuilder()
                .setWorkerId(id)
                .setRuntime("java")
                .setSdk("orbit-sdk-java/" + version)
                .setSlots(slots)
                .addAllContracts(tasks.keySet());
    }

    void measure(Consumer<Metrics> measurement) {
        try {
            measurement.accept(metrics);
        } catch (RuntimeException e) {
            Log.warn("the metrics hook threw " + e);
        }
    }
}
