package orbit.sdk;

import java.util.List;

/** The settings that apply to each attempt. */
record TaskOptions(Codec codec, List<Interceptor> interceptors, boolean stackTraces) {
    TaskOptions {
        interceptors = List.copyOf(interceptors);
    }
}
