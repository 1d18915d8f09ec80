package orbit.sdk;

import com.google.protobuf.ByteString;
import io.grpc.CallOptions;
import io.grpc.Deadline;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import java.util.concurrent.TimeUnit;
import orbit.api.v1.Orbit;
import orbit.api.v1.OrbitServiceGrpc;

/** Sends a signal and waits for its reply. */
record ReplyCall(Client client, Orbit.SignalExecutionRequest signal, Deadline deadline) {
    ByteString run() throws InterruptedException {
        var sent = call(OrbitServiceGrpc.getSignalExecutionMethod(), signal, 0);
        try {
            return awaitReply(sent);
        } catch (OrbitException e) {
            throw e.withNote("the signal was sent with the dedup id " + signal.getDedupId());
        }
    }

    private ByteString awaitReply(Orbit.SignalExecutionResponse sent) throws InterruptedException {
        var request = Orbit.WaitReplyRequest.newBuilder()
                .setExecutionId(signal.getExecutionId())
                .setDedupId(signal.getDedupId())
                .setRun(sent.getRun())
                .setSeq(sent.getSeq())
                .setWaitMs(Execution.LONG_POLL_MS);
        while (true) {
            var response = call(OrbitServiceGrpc.getWaitReplyMethod(), request.build(), request.getWaitMs());
            if (response.getStatus().equals("replied")) {
                return response.getReply();
            }
            if (response.getStatus().equals("unanswered")) {
                String details = response.hasErrorMessage() ? ": " + response.getErrorMessage() : "";
                throw new SignalUnansweredException(response.getReason() + details, response.getErrorCode());
            }
            request.setRun(response.getRun()).setSeq(response.getSeq());
            // A node that is shutting down responds immediately.
            Thread.sleep(Execution.POLL_PAUSE_MS);
        }
    }

    private <Q, R> R call(MethodDescriptor<Q, R> method, Q request, long waitMs) throws InterruptedException {
        try {
            return client.call(method, request, new Metadata(), new Failover.Policy(() -> attempt(waitMs), true));
        } catch (OrbitException e) {
            boolean timedOut = deadline.isExpired() && !Failover.isPermanent(e);
            throw timedOut ? new ReplyTimeoutException(signal.getDedupId(), e) : e;
        }
    }

    private CallOptions attempt(long waitMs) {
        var limit = Deadline.after(Client.REQUEST_TIMEOUT_MS + waitMs, TimeUnit.MILLISECONDS);
        return CallOptions.DEFAULT.withDeadline(deadline.minimum(limit));
    }
}
