package orbit.sdk;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** The session thread. All session state is confined to it. */
final class EventLoop implements Executor {
    /** Initial value of a timer field. */
    static final Future<?> NO_TIMER = CompletableFuture.completedFuture(null);

    private final ScheduledThreadPoolExecutor executor = new ScheduledThreadPoolExecutor(
            1, work -> new Thread(work, "orbit-session"), new ThreadPoolExecutor.DiscardPolicy());
    private final Consumer<Throwable> onError;

    EventLoop(Consumer<Throwable> onError) {
        this.onError = onError;
        executor.setRemoveOnCancelPolicy(true);
    }

    @Override
    public void execute(Runnable action) {
        after(0, action);
    }

    Future<?> after(long delayMs, Runnable action) {
        Runnable guarded = () -> {
            try {
                action.run();
            } catch (Throwable error) {
                onError.accept(error);
            }
        };
        return executor.schedule(guarded, delayMs, TimeUnit.MILLISECONDS);
    }

    /** Discards all queued and future actions. */
    void close() {
        executor.shutdownNow();
    }
}
