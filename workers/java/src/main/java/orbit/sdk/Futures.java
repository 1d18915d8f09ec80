package orbit.sdk;

import java.util.Arrays;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;

/** Asynchronous results of handlers. */
final class Futures {
    private static final Set<String> ASYNCHRONOUS = Set.of(
            Future.class.getName(),
            CompletionStage.class.getName(),
            Flow.Publisher.class.getName(),
            "org.reactivestreams.Publisher");

    private Futures() {}

    /** Waits for a future and returns any other value as it is. An interrupt cancels the future. */
    static Object await(Object value) throws Exception {
        return switch (value) {
            case CompletionStage<?> stage -> await(get(stage.toCompletableFuture()));
            case Future<?> future -> await(get(future));
            case null, default -> value;
        };
    }

    /** True for futures and reactive publishers, whose properties are not their value. */
    static boolean isAsynchronous(Class<?> type) {
        return type != null
                && (ASYNCHRONOUS.contains(type.getName())
                        || isAsynchronous(type.getSuperclass())
                        || Arrays.stream(type.getInterfaces()).anyMatch(Futures::isAsynchronous));
    }

    private static Object get(Future<?> future) throws Exception {
        try {
            return future.get();
        } catch (InterruptedException e) {
            future.cancel(true);
            throw e;
        } catch (ExecutionException e) {
            throw e.getCause() instanceof Exception cause ? cause : e;
        }
    }
}
