package orbit.sdk;

import java.util.List;
import orbit.api.v1.Orbit;

/** A page of the change feed. */
public final class ChangePage {
    private final Orbit.ReadChangesResponse page;

    ChangePage(Orbit.ReadChangesResponse page) {
        this.page = page;
    }

    /** The changes. Those of one execution are in order. Ignore one of an unknown kind. */
    public List<Orbit.ExecutionChange> changes() {
        return page.getChangesList();
    }

    /** The position after this page. Save it once the changes are processed, also if there are none. */
    public String cursor() {
        return page.getCursor();
    }

    /** True if more changes may be ready. */
    public boolean hasMore() {
        return page.getHasMore();
    }

    /** The shards that could not be read. Their changes follow in later pages. */
    public List<Integer> unavailableShards() {
        return page.getUnavailableShardsList();
    }
}
