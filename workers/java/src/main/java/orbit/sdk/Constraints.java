package orbit.sdk;

import jakarta.validation.Validation;
import jakarta.validation.Validator;
import java.util.stream.Collectors;

/** Checks Jakarta Bean Validation annotations with the application's provider. */
final class Constraints {
    /** Null without a working provider. */
    private static final Validator VALIDATOR = load();

    private Constraints() {}

    /** Throws IllegalArgumentException with the invalid fields. Checks each element of an array. */
    static void check(Object value, String path) {
        if (VALIDATOR == null || value == null) {
            return;
        }
        if (value instanceof Object[] elements) {
            for (int index = 0; index < elements.length; index++) {
                check(elements[index], path + "[" + index + "]");
            }
            return;
        }
        String violations = VALIDATOR.validate(value).stream()
                .map(violation -> path + "." + violation.getPropertyPath() + ": " + violation.getMessage())
                .sorted()
                .collect(Collectors.joining("; "));
        if (!violations.isEmpty()) {
            throw new IllegalArgumentException(violations);
        }
    }

    private static Validator load() {
        try {
            return Validation.buildDefaultValidatorFactory().getValidator();
        } catch (RuntimeException | LinkageError e) {
            Log.warn("constraints on task inputs are not checked: " + e);
            return null;
        }
    }
}
