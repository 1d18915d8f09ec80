package orbit.sdk;

import com.google.protobuf.ByteString;

/** Applies a codec to protobuf bytes. */
final class Payloads {
    private static final ByteString NULL = ByteString.copyFromUtf8("null");

    /** A value that is already JSON. It is sent as it is. */
    record Encoded(ByteString json) {}

    private Payloads() {}

    static ByteString encode(Codec codec, Object value) {
        return value instanceof Encoded encoded ? encoded.json() : ByteString.copyFrom(codec.encode(value));
    }

    static <T> T decode(Codec codec, ByteString json, Class<T> type) {
        return codec.decode((json.isEmpty() ? NULL : json).toByteArray(), type);
    }
}
