package orbit.sdk;

import io.grpc.Deadline;
import io.grpc.ManagedChannel;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import orbit.worker.v1.Worker.TaskHeartbeatRequest;
import orbit.worker.v1.WorkerServiceGrpc;

/** Sends the last heartbeat details of abandoned tasks, after the stream has closed. */
final class Checkpoints {
    private static final long TIMEOUT_MS = 2_000;

    private Checkpoints() {}

    /** Tries the addresses in order, until all details are sent or the time is up. */
    static void send(Endpoint endpoint, List<String> addresses, List<TaskHeartbeatRequest> checkpoints) {
        Deadline deadline = Deadline.after(TIMEOUT_MS, TimeUnit.MILLISECONDS);
        List<TaskHeartbeatRequest> unsent = new ArrayList<>(checkpoints);
        for (String address : addresses) {
            if (unsent.isEmpty() || deadline.isExpired()) {
                break;
            }
            ManagedChannel channel = endpoint.open(address);
            try {
                var stub = WorkerServiceGrpc.newFutureStub(endpoint.authorised(channel))
                        .withDeadline(deadline);
                Map<TaskHeartbeatRequest, Future<?>> calls = new IdentityHashMap<>();
                unsent.forEach(checkpoint -> calls.put(checkpoint, stub.taskHeartbeat(checkpoint)));
                unsent.removeIf(checkpoint -> succeeds(calls.get(checkpoint)));
            } catch (RuntimeException e) {
                Log.info("cannot send heartbeat details to " + address + ": " + e);
            } finally {
                channel.shutdownNow();
            }
        }
        if (!unsent.isEmpty()) {
            Log.warn("tasks whose last heartbeat details may be lost: " + unsent.size());
        }
    }

    private static boolean succeeds(Future<?> call) {
        try {
            call.get();
            return true;
        } catch (ExecutionException e) {
            return false;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }
}
