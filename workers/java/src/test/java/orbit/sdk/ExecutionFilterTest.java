package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.math.BigDecimal;
import java.time.DayOfWeek;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class ExecutionFilterTest {
    private record Plan(String name) {}

    private static String text(Object value) {
        return new ExecutionFilter().attribute("plan", value).listRequest().getAttributesOrThrow("plan");
    }

    @Test
    void anAttributeValueMustBeAScalar() {
        Object[] values = {
            List.of("a", "b"),
            Set.of("a"),
            Map.of("gt", 1),
            new String[] {"a"},
            Optional.of("a"),
            new Plan("a"),
            new Object(),
            Double.NaN,
            Float.POSITIVE_INFINITY,
            null
        };
        for (Object value : values) {
            var error = assertThrows(IllegalArgumentException.class, () -> text(value));
            assertTrue(error.getMessage().startsWith("the attribute plan takes one"), error.getMessage());
        }
    }

    @Test
    void aScalarIsSentAsItsText() {
        for (Object value : List.of("[a]", 7, 1.5, true, BigDecimal.TEN, new UUID(0, 1), DayOfWeek.MONDAY)) {
            assertEquals(value.toString(), text(value));
        }
        assertEquals("2027-01-03", text(java.sql.Date.valueOf("2027-01-03")));
    }

    @Test
    void aTimeIsSentInRfc3339() {
        Instant time = Instant.parse("2027-01-03T10:34:00Z");
        assertEquals("2027-01-03T10:34:00Z", text(time));
        assertEquals("2027-01-03T10:34:00Z", text(Date.from(time)));
        assertEquals("2027-01-03T11:34:00+01:00", text(time.atOffset(ZoneOffset.ofHours(1))));
        assertEquals("2027-01-03T11:34:00+01:00", text(time.atZone(ZoneId.of("Europe/Berlin"))));
    }
}
