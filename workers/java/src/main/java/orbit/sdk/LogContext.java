package orbit.sdk;

import java.util.Map;
import org.slf4j.MDC;

/** Puts a task's fields into SLF4J's mapped diagnostic context. */
final class LogContext {
    private LogContext() {}

    /** Returns the action that restores the thread's previous context. */
    static Runnable enter(Context ctx) {
        Map<String, String> previous = MDC.getCopyOfContextMap();
        ctx.logFields().forEach(MDC::put);
        return previous == null ? MDC::clear : () -> MDC.setContextMap(previous);
    }
}
