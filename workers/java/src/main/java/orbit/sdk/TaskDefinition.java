package orbit.sdk;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import orbit.worker.v1.Worker.CompleteRequest;
import orbit.worker.v1.Worker.DeferRequest;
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
    Result execute(
            Task task,
            TaskOptions options,
            Consumer<ByteString> heartbeats,
            Cancellation cancellation,
            CompletionTokens.Source tokens) {
        var ctx = new Context(task, options.codec(), heartbeats, cancellation, tokens);
        Runnable restoreLogContext = Libraries.SLF4J ? LogContext.enter(ctx) : () -> {};
        try {
            Object output = intercept(ctx, options.interceptors(), cancellation);
            if (ctx.deferred()) {
                var defer = DeferRequest.newBuilder().setToken(task.getToken());
                return Result.newBuilder().setDefer(defer).build();
            }
            return complete(task.getToken(), output, options.codec());
        } catch (Throwable error) {
            Failure failure = Errors.declared(error);
            if (failure != null) {
                return report(task.getToken(), failure, options.codec());
            }
            if (cancellation.reason() != null) {
                return SdkFailure.STOPPED.result(
                        task.getToken(), cancellation.reason().message());
            }
            String stack = Errors.stack(error);
            Log.warn("task " + task.getTaskName() + " threw " + Errors.message(error) + "\n" + stack);
            failure = SdkFailure.UNHANDLED_ERROR
                    .failure(Errors.message(error))
                    .details(options.stackTraces() ? Map.of("stack", stack) : null);
            return report(task.getToken(), failure, JacksonCodec.DEFAULT);
        } finally {
            restoreLogContext.run();
        }
    }

    private Object intercept(Context ctx, List<Interceptor> interceptors, Cancellation cancellation) throws Exception {
        Callable<Object> chain = () -> Futures.await(handler.handle(checkedInput(ctx), ctx));
        for (int index = interceptors.size() - 1; index >= 0; index--) {
            Interceptor interceptor = interceptors.get(index);
            Callable<Object> next = chain;
            chain = () -> Futures.await(interceptor.interceptTask(ctx, next));
        }
        cancellation.enter();
        try {
            return chain.call();
        } finally {
            cancellation.exit();
        }
    }

    private I checkedInput(Context ctx) {
        I input;
        try {
            input = ctx.input(inputType);
            if (Libraries.BEAN_VALIDATION) {
                Constraints.check(input, "$");
            }
        } catch (IllegalArgumentException e) {
            throw SdkFailure.INVALID_INPUT.failure("invalid input: " + e.getMessage());
        }
        if (input == null && inputType != Object.class && inputType != Void.class) {
            throw SdkFailure.INVALID_INPUT.failure("the input is null; expected " + inputType.getSimpleName());
        }
        return input;
    }

    private static Result complete(String token, Object output, Codec codec) {
        if (output != null && Futures.isAsynchronous(output.getClass())) {
            return SdkFailure.INVALID_OUTPUT.result(token, "the output is a publisher; return a value or a future");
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
        if (failure.retryAfter() != null && !failure.retryAfter().isNegative()) {
            // Unlike toMillis, this conversion cannot overflow.
            fail.setRetryAfterMs(TimeUnit.MILLISECONDS.convert(failure.retryAfter()));
        }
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
