package orbit.sdk;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;

/** Describes what a handler throws. An exception's own methods may throw, but these do not. */
final class Errors {
    private static final int MAX_DEPTH = 32;
    private static final int MAX_CAUSES = 8;
    private static final int CAUSE_CHARS = 1_000;
    private static final int STACK_BYTES = 8 << 10;
    private static final int STACK_HEADING_CHARS = 200;

    private Errors() {}

    /** The outermost failure in the chain of causes, or null. */
    static Failure declared(Throwable error) {
        for (Throwable link : chain(error, MAX_DEPTH)) {
            if (link instanceof Failure failure) {
                return failure;
            }
        }
        return null;
    }

    /** The type and message of the error and of its causes. */
    static String message(Throwable error) {
        var text = new StringBuilder(summary(error, Integer.MAX_VALUE));
        chain(error, MAX_CAUSES).stream()
                .skip(1)
                .forEach(cause -> text.append("; caused by ").append(summary(cause, CAUSE_CHARS)));
        return text.toString();
    }

    /** A stack trace in which the error and each cause get an equal share of the limit for their innermost frames. */
    static String stack(Throwable error) {
        List<Throwable> chain = chain(error, MAX_CAUSES);
        var text = new StringBuilder();
        for (Throwable link : chain) {
            String heading = (link == error ? "" : "Caused by: ") + summary(link, STACK_HEADING_CHARS) + "\n";
            text.append(heading);
            int freeBytes = STACK_BYTES / chain.size() - heading.getBytes(StandardCharsets.UTF_8).length;
            for (StackTraceElement frame : read(link::getStackTrace).orElse(new StackTraceElement[0])) {
                String line = "\tat " + frame + "\n";
                freeBytes -= line.getBytes(StandardCharsets.UTF_8).length;
                if (freeBytes < 0) {
                    break;
                }
                text.append(line);
            }
        }
        return text.toString();
    }

    private static List<Throwable> chain(Throwable error, int maxCauses) {
        Set<Throwable> seen = Collections.newSetFromMap(new IdentityHashMap<>());
        List<Throwable> chain = new ArrayList<>();
        Throwable link = error;
        while (link != null && chain.size() <= maxCauses && seen.add(link)) {
            chain.add(link);
            link = read(link::getCause).orElse(null);
        }
        return chain;
    }

    private static String summary(Throwable error, int maxChars) {
        String text = error.getClass().getName()
                + read(error::getMessage).map(": "::concat).orElse("");
        // The round trip replaces unpaired surrogates, which a node refuses.
        byte[] utf8 = text.substring(0, Math.min(text.length(), maxChars)).getBytes(StandardCharsets.UTF_8);
        return new String(utf8, StandardCharsets.UTF_8);
    }

    private static <T> Optional<T> read(Supplier<T> getter) {
        try {
            return Optional.ofNullable(getter.get());
        } catch (Throwable unreadable) {
            return Optional.empty();
        }
    }
}
