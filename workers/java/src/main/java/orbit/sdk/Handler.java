package orbit.sdk;

/** The implementation of a task. It has its own thread, which is interrupted on cancellation. */
@FunctionalInterface
public interface Handler<I, O> {
    /** Returns the task's output, or throws a {@link Failure}. */
    O handle(I input, Context ctx) throws Exception;
}
