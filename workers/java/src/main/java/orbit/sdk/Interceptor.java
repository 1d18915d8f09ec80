package orbit.sdk;

import com.google.protobuf.Message;
import java.util.concurrent.Callable;

/** Wraps task attempts and client requests. The first one added is the outermost. It must be thread-safe. */
public interface Interceptor {
    /**
     * Wraps one attempt, on the handler's thread, and returns its output. {@code next} checks the input, runs the
     * handler and awaits its future. It throws what the handler throws, or a {@link Failure} for an invalid input.
     */
    default Object interceptTask(Context ctx, Callable<Object> next) throws Exception {
        return next.call();
    }

    /** Wraps one request with all its retries, on the requesting thread, and returns its response. */
    default Message interceptCall(Call call, Call.Sender next) throws InterruptedException {
        return next.send(call);
    }
}
