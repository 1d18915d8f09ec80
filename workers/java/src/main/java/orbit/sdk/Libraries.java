package orbit.sdk;

/** The optional libraries on the class path. A class that uses one must not be loaded without it. */
final class Libraries {
    static final boolean SLF4J = has("org.slf4j.MDC");
    static final boolean BEAN_VALIDATION = has("jakarta.validation.Validation");

    private Libraries() {}

    private static boolean has(String name) {
        try {
            Class.forName(name, false, Libraries.class.getClassLoader());
            return true;
        } catch (ClassNotFoundException absent) {
            return false;
        }
    }
}
