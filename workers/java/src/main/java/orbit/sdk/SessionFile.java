package orbit.sdk;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/** Stores the session id across restarts. With a null path, it stores nothing. */
record SessionFile(Path path) {
    /** The stored id, or an empty string. Creates the file, so that an unwritable path fails at start-up. */
    String load() {
        if (path == null) {
            return "";
        }
        try {
            Files.writeString(path, "", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
            String id = Files.readString(path, StandardCharsets.ISO_8859_1).strip();
            if (!id.matches("[!-~]{0,200}")) {
                throw new IllegalArgumentException(path + " is not a session file; remove it or choose another path");
            }
            return id;
        } catch (IOException e) {
            throw new UncheckedIOException("cannot open the session file " + path, e);
        }
    }

    /** A failed write only delays redelivery after a crash, so it does not stop the worker. */
    void save(String id) {
        try {
            if (path != null) {
                Files.writeString(path, id);
            }
        } catch (IOException e) {
            Log.warn("cannot write the session file: " + e);
        }
    }
}
