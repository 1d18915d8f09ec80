package orbit.sdk;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.util.JsonGeneratorDelegate;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonMappingException;
import com.fasterxml.jackson.databind.MapperFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.cfg.CoercionAction;
import com.fasterxml.jackson.databind.cfg.CoercionInputShape;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.type.LogicalType;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.Arrays;
import java.util.Objects;

/** The default codec. */
public final class JacksonCodec implements Codec {
    static final Codec DEFAULT = new JacksonCodec(defaultMapper());

    private final ObjectMapper mapper;

    /** Uses the given mapper. */
    public JacksonCodec(ObjectMapper mapper) {
        this.mapper = Objects.requireNonNull(mapper, "mapper");
    }

    /** A new mapper that ignores unknown fields, and refuses missing primitives and values of the wrong type. */
    public static ObjectMapper defaultMapper() {
        return JsonMapper.builder()
                .findAndAddModules()
                .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES, DeserializationFeature.ACCEPT_FLOAT_AS_INT)
                .disable(MapperFeature.ALLOW_COERCION_OF_SCALARS)
                .disable(SerializationFeature.WRITE_DATES_AS_TIMESTAMPS)
                .enable(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
                .enable(DeserializationFeature.FAIL_ON_NUMBERS_FOR_ENUMS)
                .enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS)
                .withCoercionConfig(LogicalType.Textual, config -> {
                    config.setCoercion(CoercionInputShape.Integer, CoercionAction.Fail);
                    config.setCoercion(CoercionInputShape.Float, CoercionAction.Fail);
                    config.setCoercion(CoercionInputShape.Boolean, CoercionAction.Fail);
                })
                .build();
    }

    @Override
    public byte[] encode(Object value) {
        var json = new ByteArrayOutputStream();
        try (JsonGenerator generator = new FiniteGenerator(mapper.createGenerator(json))) {
            mapper.writeValue(generator, value);
        } catch (IOException e) {
            throw invalid(e);
        }
        return json.toByteArray();
    }

    @Override
    public <T> T decode(byte[] json, Class<T> type) {
        try {
            return mapper.readValue(json, type);
        } catch (IOException e) {
            throw invalid(e);
        }
    }

    private static IllegalArgumentException invalid(IOException error) {
        if (!(error instanceof JsonMappingException mapping)) {
            return new IllegalArgumentException(error.getMessage(), error);
        }
        var path = new StringBuilder("$");
        for (JsonMappingException.Reference step : mapping.getPath()) {
            path.append(step.getFieldName() == null ? "[" + step.getIndex() + "]" : "." + step.getFieldName());
        }
        return new IllegalArgumentException(path + ": " + mapping.getOriginalMessage(), error);
    }

    /** Refuses NaN and infinity, which Jackson would write as strings. */
    private static final class FiniteGenerator extends JsonGeneratorDelegate {
        FiniteGenerator(JsonGenerator delegate) {
            super(delegate, false);
        }

        @Override
        public void writeNumber(double value) throws IOException {
            check(value);
            super.writeNumber(value);
        }

        @Override
        public void writeNumber(float value) throws IOException {
            check(value);
            super.writeNumber(value);
        }

        @Override
        public void writeArray(double[] values, int offset, int length) throws IOException {
            Arrays.stream(values, offset, offset + length).forEach(FiniteGenerator::check);
            super.writeArray(values, offset, length);
        }

        private static void check(double value) {
            if (!Double.isFinite(value)) {
                throw new IllegalArgumentException("JSON cannot represent " + value);
            }
        }
    }
}
