package orbit.sdk;

import java.util.Objects;
import java.util.stream.Stream;

/** Fetches pages as a stream consumes them. */
final class Paging {
    interface NextPage<P> {
        /** Null after the last page. */
        P after(P page) throws InterruptedException;
    }

    private Paging() {}

    static <P> Stream<P> pages(P first, NextPage<P> next) {
        return Stream.iterate(first, Objects::nonNull, page -> {
            try {
                return next.after(page);
            } catch (InterruptedException e) {
                throw OrbitException.interrupted(e);
            }
        });
    }
}
