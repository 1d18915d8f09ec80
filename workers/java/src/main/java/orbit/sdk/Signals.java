package orbit.sdk;

import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandleProxies;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * Handles SIGTERM and SIGINT. A shutdown hook would exit with 143, and would run concurrently with hooks that close
 * resources which the handlers still need. Reflection avoids javac's unsuppressible warning about sun.misc.Signal.
 */
final class Signals {
    private static final List<Runnable> LISTENERS = new CopyOnWriteArrayList<>();
    private static final Map<String, Object> ORIGINAL_HANDLERS = new HashMap<>();

    private Signals() {}

    static synchronized void add(Runnable listener) {
        LISTENERS.add(listener);
        if (LISTENERS.size() > 1) {
            return;
        }
        try {
            MethodHandle target = MethodHandles.lookup()
                    .findStatic(Signals.class, "dispatch", MethodType.methodType(void.class, Object.class));
            Object handler = MethodHandleProxies.asInterfaceInstance(Class.forName("sun.misc.SignalHandler"), target);
            for (String name : List.of("TERM", "INT")) {
                ORIGINAL_HANDLERS.put(name, install(name, handler));
            }
        } catch (ReflectiveOperationException e) {
            Log.warn("cannot handle signals; use Worker.start() and close it in a shutdown hook: " + e);
        }
    }

    static synchronized void remove(Runnable listener) {
        LISTENERS.remove(listener);
        if (!LISTENERS.isEmpty()) {
            return;
        }
        try {
            for (Map.Entry<String, Object> original : ORIGINAL_HANDLERS.entrySet()) {
                install(original.getKey(), original.getValue());
            }
        } catch (ReflectiveOperationException e) {
            Log.warn("cannot restore the signal handlers: " + e);
        }
    }

    private static void dispatch(Object signal) {
        LISTENERS.forEach(Runnable::run);
    }

    /** Returns the previous handler. */
    private static Object install(String name, Object handler) throws ReflectiveOperationException {
        Class<?> signal = Class.forName("sun.misc.Signal");
        Method handle = signal.getMethod("handle", signal, Class.forName("sun.misc.SignalHandler"));
        return handle.invoke(null, signal.getConstructor(String.class).newInstance(name), handler);
    }
}
