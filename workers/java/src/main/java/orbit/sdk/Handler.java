package orbit.sdk;

/** The implementation of a task. It has its own thread, which is interrupted on cancellation. */
@FunctionalInterface
public interface Handler<I, O> {
    /**
     * Returns the task's output, or throws a {@link Failure}, which may be the cause of another exception.
     *
     * <p>A returned Future or CompletionStage is awaited, and is cancelled with the task. Cancelling a
     * CompletableFuture does not stop the code that computes it, so that code should check {@link Context#cancelled}.
     */
    O handle(I input, Context ctx) throws Exception;
}
