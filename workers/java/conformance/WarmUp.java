import com.google.protobuf.ByteString;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import orbit.sdk.Worker;
import orbit.worker.v1.Worker.NodeMessage;
import orbit.worker.v1.Worker.RegisterResponse;
import orbit.worker.v1.Worker.Task;
import orbit.worker.v1.Worker.WorkerMessage;
import orbit.worker.v1.WorkerServiceGrpc;

/** Runs one task against a loopback server, to load the classes for the class data sharing archive. */
final class WarmUp extends WorkerServiceGrpc.WorkerServiceImplBase {
    private final CompletableFuture<Void> reported = new CompletableFuture<>();

    public static void main(String[] args) throws Exception {
        var node = new WarmUp();
        var server = NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0))
                .addService(node)
                .build()
                .start();
        var worker = Worker.at("127.0.0.1:" + server.getPort())
                .id("warm-up")
                .grace(Duration.ZERO)
                .task("big", "1.0.0", ConformanceWorker.Big.class, (input, ctx) -> Map.of("input", input))
                .start();
        try (worker) {
            node.reported.get(5, TimeUnit.MINUTES);
        } finally {
            server.shutdownNow();
        }
    }

    @Override
    public StreamObserver<WorkerMessage> work(StreamObserver<NodeMessage> responses) {
        var welcome = RegisterResponse.newBuilder().setAccepted(true).setWorkerSessionId("warm-up");
        var task = Task.newBuilder()
                .setTaskName("big")
                .setContractVersion("1.0.0")
                .setInput(ByteString.copyFromUtf8("{\"bytes\": 1}"));
        responses.onNext(
                NodeMessage.newBuilder().setWelcome(welcome).addTasks(task).build());
        return new StreamObserver<>() {
            @Override
            public void onNext(WorkerMessage message) {
                if (message.getResultsCount() > 0) {
                    reported.complete(null);
                }
            }

            @Override
            public void onError(Throwable error) {}

            @Override
            public void onCompleted() {}
        };
    }
}
