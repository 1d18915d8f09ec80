package orbit.sdk;

import orbit.worker.v1.Worker.CreateCompletionTokenRequest;
import orbit.worker.v1.WorkerServiceGrpc;

/** Requests completion tokens for a worker's handlers. It connects on first use. Thread-safe. */
final class CompletionTokens {
    /** The origin of a task's completion token. */
    interface Source {
        String request(String taskToken) throws InterruptedException;
    }

    private final Endpoint endpoint;
    private Client client;
    private boolean closed;

    CompletionTokens(Endpoint endpoint) {
        this.endpoint = endpoint;
    }

    String request(String taskToken) throws InterruptedException {
        var request = CreateCompletionTokenRequest.newBuilder().setToken(taskToken);
        var response = client().call(WorkerServiceGrpc.getCreateCompletionTokenMethod(), request.build(), 0);
        return response.getCompletionToken();
    }

    synchronized void close() {
        closed = true;
        if (client != null) {
            client.close();
        }
    }

    private synchronized Client client() {
        if (closed) {
            throw new IllegalStateException("the worker has stopped");
        }
        if (client == null) {
            client = Client.at(endpoint);
        }
        return client;
    }
}
