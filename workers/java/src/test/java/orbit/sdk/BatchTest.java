package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import java.util.HashMap;
import java.util.Map;
import orbit.worker.v1.Worker.CompleteRequest;
import orbit.worker.v1.Worker.FailRequest;
import orbit.worker.v1.Worker.Result;
import orbit.worker.v1.Worker.WorkerMessage;
import org.junit.jupiter.api.Test;

class BatchTest {
    @Test
    void everyResultIsSentInMessagesWithinTheLimit() {
        var batch = new Batch(20_000, 20_000);
        var fail = FailRequest.newBuilder().setErrorCode("BAD").setErrorMessage("€".repeat(20_000));
        for (int bytes = 0; bytes < 21_000; bytes += 100) {
            ByteString payload = ByteString.copyFrom(new byte[bytes]);
            batch.taskHeartbeat("token", payload);
            batch.result(Result.newBuilder()
                    .setComplete(CompleteRequest.newBuilder().setOutput(payload))
                    .build());
            batch.result(Result.newBuilder().setFail(fail.setDetails(payload)).build());
        }
        Map<String, Integer> codes = new HashMap<>();
        for (WorkerMessage message : batch.messages()) {
            assertTrue(message.getSerializedSize() <= 20_000);
            message.getResultsList()
                    .forEach(result -> codes.merge(result.getFail().getErrorCode(), 1, Integer::sum));
        }
        assertEquals(Map.of("", 200, "OUTPUT_TOO_LARGE", 10, "BAD", 210), codes);
    }
}
