package orbit.sdk;

import com.google.protobuf.ByteString;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.Objects;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;
import orbit.worker.v1.Worker.CompleteRequest;
import orbit.worker.v1.Worker.FailRequest;
import orbit.worker.v1.Worker.Result;
import orbit.worker.v1.Worker.Task;

/** A handler and its input type. */
record TaskDefinition<I>(Class<I> inputType, Handler<I, ?> handler) {
    TaskDefinition {
        Objects.requireNonNull(inputType, "inputType");
        Objects.requireNonNull(handler, "handler");
    }

    /** Runs one attempt on the calling thread. Every error becomes a failed result. */
    Result execute(Task task, Codec codec, Consumer<ByteString> heartbeats, Cancellation cancellation) {
        try {
            return invoke(task, codec, new Context(task, codec, heartbeats, cancellation), cancellation);
        } catch (Throwable error) {
            boolean wrapped = error instanceof CompletionException || error instanceof ExecutionException;
            if ((wrapped ? error.getCause() : error) instanceof Failure failure) {
                return report(task.getToken(), failure, codec);
            }
            if (cancellation.reason() != null) {
                return SdkFailure.STOPPED.result(task.getToken(), cancellation.reason());
            }
            var trace = new StringWriter();
            error.printStackTrace(new PrintWriter(trace));
            Log.warn("task " + task.getTaskName() + " threw " + trace);
            return SdkFailure.UNHANDLED_ERROR.result(task.getToken(), trace.toString());
        }
    }

    private Result invoke(Task task, Codec codec, Context ctx, Cancellation cancellation) throws Exception {
        String token = task.getToken();
        I input;
        try {
            input = Payloads.decode(codec, task.getInput(), inputType);
        } catch (IllegalArgumentException e) {
            return SdkFailure.INVALID_INPUT.result(token, "invalid input: " + e.getMessage());
        }
        if (input == null && inputType != Object.class && inputType != Void.class) {
            return SdkFailure.INVALID_INPUT.result(token, "the input is null; expected " + inputType.getSimpleName());
        }
        Object output;
        cancellation.enter();
        try {
            output = handler.handle(input, ctx);
        } finally {
            cancellation.exit();
        }
        try {
            var complete = CompleteRequest.newBuilder().setToken(token).setOutput(Payloads.encode(codec, output));
            return Result.newBuilder().setComplete(complete).build();
        } catch (RuntimeException | StackOverflowError e) {
            return SdkFailure.INVALID_OUTPUT.result(token, "the output is not JSON: " + e);
        }
    }

    private static Result report(String token, Failure failure, Codec codec) {
        var fail = FailRequest.newBuilder()
                .setToken(token)
                .setErrorCode(failure.code())
                .setErrorMessage(failure.getMessage())
                .setRetryable(failure.retryable())
                .setUnknown(failure.unknown());
        try {
            if (failure.details() != null) {
                fail.setDetails(Payloads.encode(codec, failure.details()));
            }
        } catch (RuntimeException | StackOverflowError e) {
            fail.setErrorMessage(failure.getMessage() + " (details dropped: " + e + ")");
        }
        return Result.newBuilder().setFail(fail).build();
    }
}
