package orbit.sdk;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** A worker that runs in the background. */
public final class RunningWorker implements AutoCloseable {
    private final Session session;
    private final CompletableFuture<Void> done;

    RunningWorker(Session session) {
        this.session = session;
        this.done = session.start();
    }

    /** Waits until the worker has stopped. Throws {@link OrbitException} if a node refused it. */
    public void await() throws InterruptedException {
        try {
            done.get();
        } catch (ExecutionException e) {
            throw e.getCause() instanceof RuntimeException cause
                    ? cause
                    : new IllegalStateException("the worker failed", e.getCause());
        }
    }

    /** Lets tasks finish within the grace period, and unregisters. Does nothing if the worker has stopped. */
    @Override
    public void close() {
        session.stop();
        done.exceptionally(alreadyLogged -> null).join();
    }
}
