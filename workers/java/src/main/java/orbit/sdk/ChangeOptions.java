package orbit.sdk;

import java.time.Duration;
import java.util.Collection;
import orbit.api.v1.Orbit;

/** The filters and position of a read of the change feed. A change must pass every filter that is set. */
public final class ChangeOptions {
    private final Orbit.ReadChangesRequest.Builder request = Orbit.ReadChangesRequest.newBuilder();

    /** All changes from now on. */
    public ChangeOptions() {}

    /** Continues after an earlier page, which may have had other filters. Null stands for no cursor. */
    public ChangeOptions cursor(String value) {
        if (value == null) {
            request.clearCursor();
        } else {
            request.setCursor(value);
        }
        return this;
    }

    /** Begins at the oldest change if there is no cursor. */
    public ChangeOptions fromOldest() {
        request.setStart("oldest");
        return this;
    }

    /** Sets the page size, up to 1,000. The default is 100. */
    public ChangeOptions pageSize(int value) {
        request.setLimit(value);
        return this;
    }

    /** Matches any of the workflows. In a name, {@code *} stands for any characters. */
    public ChangeOptions workflows(Collection<String> names) {
        request.clearWorkflows().addAllWorkflows(ExecutionFilter.atLeastOne("workflow", names));
        return this;
    }

    /** Omits the workflows. In a name, {@code *} stands for any characters. */
    public ChangeOptions excludeWorkflows(Collection<String> names) {
        request.clearExcludeWorkflows().addAllExcludeWorkflows(names);
        return this;
    }

    /** Matches any of the kinds. The default is all of them, or only {@code status} if statuses are given. */
    public ChangeOptions kinds(Collection<String> values) {
        request.clearKinds().addAllKinds(ExecutionFilter.atLeastOne("kind", values));
        return this;
    }

    /** Narrows the changes of the kind {@code status} to any of the statuses. */
    public ChangeOptions statuses(Collection<String> values) {
        request.clearStatuses().addAllStatuses(ExecutionFilter.atLeastOne("status", values));
        return this;
    }

    /** Matches changes after which the execution has a suspended step. */
    public ChangeOptions attention() {
        request.setAttention(true);
        return this;
    }

    ChangeOptions copy() {
        var copy = new ChangeOptions();
        copy.request.mergeFrom(request.build());
        return copy;
    }

    /** A retry without a cursor begins at a later "now", and would skip the changes during a wait. */
    Orbit.ReadChangesRequest newRequest(Duration wait) {
        return request.hasCursor()
                ? request.clone()
                        .clearStart()
                        .setWaitMs(Math.max(0, wait.toMillis()))
                        .build()
                : request.build();
    }
}
