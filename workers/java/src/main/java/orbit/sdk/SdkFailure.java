package orbit.sdk;

import orbit.worker.v1.Worker.FailRequest;
import orbit.worker.v1.Worker.Result;

/** Failures that the SDK reports itself. */
enum SdkFailure {
    UNHANDLED_ERROR(true, true),
    INVALID_INPUT(false, false),
    INVALID_OUTPUT(false, true),
    OUTPUT_TOO_LARGE(false, true),
    NO_HANDLER(true, false),
    NO_COMPLETION_TOKEN(false, true),
    STOPPED(true, true);

    private final boolean retryable;
    private final boolean unknown;

    SdkFailure(boolean retryable, boolean unknown) {
        this.retryable = retryable;
        this.unknown = unknown;
    }

    Failure failure(String message) {
        return new Failure(name(), message).retryable(retryable).unknown(unknown);
    }

    Result result(String token, String message) {
        var fail = FailRequest.newBuilder()
                .setToken(token)
                .setErrorCode(name())
                .setErrorMessage(message)
                .setRetryable(retryable)
                .setUnknown(unknown);
        return Result.newBuilder().setFail(fail).build();
    }
}
