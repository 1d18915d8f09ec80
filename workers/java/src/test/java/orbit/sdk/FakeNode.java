package orbit.sdk;

import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import orbit.api.v1.Orbit;
import orbit.api.v1.OrbitServiceGrpc;
import orbit.worker.v1.Worker.NodeMessage;
import orbit.worker.v1.Worker.RegisterResponse;
import orbit.worker.v1.Worker.Result;
import orbit.worker.v1.Worker.WorkerMessage;
import orbit.worker.v1.WorkerServiceGrpc;

/** A loopback server that refuses calls or sends messages as a test tells it to. */
final class FakeNode implements ServerInterceptor, AutoCloseable {
    /** The authorization header of each call. */
    final List<String> calls = new CopyOnWriteArrayList<>();
    /** The retry age of each call, or null. */
    final List<String> ages = new CopyOnWriteArrayList<>();
    /** An Orbit error code for each of the next calls, or a gRPC status as a proxy would send it. */
    final BlockingQueue<Object> refusals = new LinkedBlockingQueue<>();

    final BlockingQueue<Result> results = new LinkedBlockingQueue<>();
    final BlockingQueue<String> receipts = new LinkedBlockingQueue<>();
    final CompletableFuture<StreamObserver<NodeMessage>> stream = new CompletableFuture<>();
    private final Server server;

    FakeNode() throws IOException {
        server = NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0))
                .addService(new Workers())
                .addService(new Executions())
                .intercept(this)
                .build()
                .start();
    }

    String address() {
        return "127.0.0.1:" + server.getPort();
    }

    void send(NodeMessage.Builder message) {
        stream.join().onNext(message.build());
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        calls.add(headers.get(Endpoint.header("authorization")));
        ages.add(headers.get(Endpoint.header("orbit-retry-age-ms")));
        Object refusal = refusals.poll();
        if (refusal == null) {
            return next.startCall(call, headers);
        }
        var trailers = new Metadata();
        if (refusal instanceof String code) {
            trailers.put(Endpoint.header("orbit-error-code"), code);
        }
        call.close(refusal instanceof Status status ? status : Status.UNKNOWN, trailers);
        return new ServerCall.Listener<>() {};
    }

    @Override
    public void close() {
        server.shutdownNow();
    }

    private static final class Executions extends OrbitServiceGrpc.OrbitServiceImplBase {
        @Override
        public void pauseExecution(Orbit.PauseExecutionRequest request, StreamObserver<Orbit.ExecutionState> out) {
            out.onNext(Orbit.ExecutionState.getDefaultInstance());
            out.onCompleted();
        }

        @Override
        public void redriveExecution(Orbit.RedriveExecutionRequest request, StreamObserver<Orbit.ExecutionState> out) {
            pauseExecution(null, out);
        }
    }

    private final class Workers extends WorkerServiceGrpc.WorkerServiceImplBase {
        @Override
        public StreamObserver<WorkerMessage> work(StreamObserver<NodeMessage> out) {
            var welcome = RegisterResponse.newBuilder()
                    .setAccepted(true)
                    .setHeartbeatIntervalMs(60_000)
                    .setMaxPayloadBytes(100);
            out.onNext(NodeMessage.newBuilder().setWelcome(welcome).build());
            stream.complete(out);
            return new StreamObserver<>() {
                @Override
                public void onNext(WorkerMessage message) {
                    receipts.addAll(message.getReceiptsList());
                    results.addAll(message.getResultsList());
                }

                @Override
                public void onError(Throwable error) {}

                @Override
                public void onCompleted() {}
            };
        }
    }
}
