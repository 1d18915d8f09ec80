package orbit.sdk;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import orbit.worker.v1.Worker.FailRequest;
import orbit.worker.v1.Worker.Result;
import orbit.worker.v1.Worker.TaskHeartbeatRequest;
import orbit.worker.v1.Worker.WorkerMessage;

/** Packs items, in order, into messages within a node's size limits. */
final class Batch {
    /** Upper bound for the tags and lengths around one item. */
    private static final int FRAMING_BYTES = 32;
    /** Fits the 16 KiB that nodes accept, at three bytes per char. */
    private static final int MAX_ERROR_CHARS = 5_400;

    private final List<WorkerMessage.Builder> messages = new ArrayList<>();
    private final long maxMessageBytes;
    private final long maxPayloadBytes;
    private long freeBytes;

    Batch(long maxMessageBytes, long maxPayloadBytes) {
        this.maxMessageBytes = maxMessageBytes;
        this.maxPayloadBytes = maxPayloadBytes;
    }

    void slots(int count) {
        if (count > 0) {
            reserve(0).setSlots(count);
        }
    }

    void receipt(String token) {
        reserve(token.length()).addReceipts(token);
    }

    /** Returns false if the details were left out because they are too large. */
    boolean taskHeartbeat(String token, ByteString details) {
        var heartbeat = TaskHeartbeatRequest.newBuilder().setToken(token);
        boolean fits = details.size() <= payloadLimit(token.length());
        if (fits && !details.isEmpty()) {
            heartbeat.setDetails(details);
        }
        reserve(token.length() + heartbeat.getDetails().size()).addTaskHeartbeats(heartbeat);
        return fits;
    }

    /** Returns the result as it is sent, within the limits. */
    Result result(Result result) {
        Result fitted = result.hasFail() ? fitFailure(result.getFail()) : fitOutput(result);
        reserve(fitted.getSerializedSize()).addResults(fitted);
        return fitted;
    }

    List<WorkerMessage> messages() {
        return messages.stream().map(WorkerMessage.Builder::build).toList();
    }

    private Result fitOutput(Result result) {
        String token = result.getComplete().getToken();
        int size = result.getComplete().getOutput().size();
        long limit = payloadLimit(token.length());
        if (size <= limit) {
            return result;
        }
        String message = "the output has " + size + " bytes and the limit is " + limit + "; return a reference instead";
        return SdkFailure.OUTPUT_TOO_LARGE.result(token, message);
    }

    private Result fitFailure(FailRequest original) {
        var fail = original.toBuilder()
                .setErrorCode(truncate(original.getErrorCode()))
                .setErrorMessage(truncate(original.getErrorMessage()));
        int size = fail.getDetails().size();
        if (fail.hasDetails() && size > payloadLimit(fail.build().getSerializedSize() - size)) {
            String note = " (details dropped: " + size + " bytes exceed the limit)";
            fail.clearDetails().setErrorMessage(fail.getErrorMessage() + note);
        }
        return Result.newBuilder().setFail(fail).build();
    }

    private static String truncate(String text) {
        return text.substring(0, Math.min(text.length(), MAX_ERROR_CHARS));
    }

    private long payloadLimit(int otherBytes) {
        return Math.min(maxPayloadBytes, maxMessageBytes - otherBytes - FRAMING_BYTES);
    }

    private WorkerMessage.Builder reserve(int bytes) {
        if (bytes + FRAMING_BYTES > freeBytes) {
            messages.add(WorkerMessage.newBuilder());
            freeBytes = maxMessageBytes;
        }
        freeBytes -= bytes + FRAMING_BYTES;
        return messages.getLast();
    }
}
