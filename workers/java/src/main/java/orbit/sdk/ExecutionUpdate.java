package orbit.sdk;

import java.util.Map;
import orbit.api.v1.Orbit;

/** An item of {@link Execution#stream}. The values of other kinds are null. */
public final class ExecutionUpdate {
    private final Orbit.ExecutionUpdate message;
    private final Codec codec;

    ExecutionUpdate(Orbit.ExecutionUpdate message, Codec codec) {
        this.message = message;
        this.codec = codec;
    }

    /** "event", "heartbeat" or "end". */
    public String kind() {
        return message.getKind();
    }

    /** The run number. */
    public int run() {
        return message.getRun();
    }

    /** The sequence number of this event, or else of the last one. */
    public long seq() {
        return message.getSeq();
    }

    /** For an event: its fields, as in {@link Execution#history}. */
    public Map<?, ?> event() {
        return message.hasEvent() ? Payloads.decode(JacksonCodec.DEFAULT, message.getEvent(), Map.class) : null;
    }

    /** For a heartbeat: the key of the running task. */
    public String unit() {
        return message.hasUnit() ? message.getUnit() : null;
    }

    /** For a heartbeat: the task's latest details. They can repeat after a reconnect. */
    public <T> T details(Class<T> type) {
        return message.hasDetails() ? Payloads.decode(codec, message.getDetails(), type) : null;
    }

    /** For the end: the final status of the execution. */
    public String status() {
        return message.hasStatus() ? message.getStatus() : null;
    }

    @Override
    public String toString() {
        return kind() + " " + run() + ":" + seq();
    }
}
