package orbit.sdk;

/** Converts between values and UTF-8 JSON. Implementations must be thread-safe. */
public interface Codec {
    /** Serialises a value, or throws IllegalArgumentException if JSON cannot represent it. */
    byte[] encode(Object value);

    /** Parses a value, or throws IllegalArgumentException with a message that names the invalid field. */
    <T> T decode(byte[] json, Class<T> type);
}
