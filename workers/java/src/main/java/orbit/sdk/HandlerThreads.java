package orbit.sdk;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** Creates the executor for handlers. Its threads do not keep the JVM alive. */
final class HandlerThreads {
    private HandlerThreads() {}

    /** One virtual thread per task from Java 21 on, and one platform thread per slot before that. */
    static ExecutorService create(int slots) {
        try {
            return (ExecutorService)
                    Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null);
        } catch (ReflectiveOperationException unavailable) {
            return Executors.newFixedThreadPool(slots, work -> {
                var thread = new Thread(work, "orbit-task");
                thread.setDaemon(true);
                return thread;
            });
        }
    }
}
