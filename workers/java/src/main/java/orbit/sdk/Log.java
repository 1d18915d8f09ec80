package orbit.sdk;

/** The SDK's logger. */
final class Log {
    private static final System.Logger LOGGER = System.getLogger("orbit.sdk");

    private Log() {}

    static void info(String message) {
        LOGGER.log(System.Logger.Level.INFO, message);
    }

    static void warn(String message) {
        LOGGER.log(System.Logger.Level.WARNING, message);
    }
}
