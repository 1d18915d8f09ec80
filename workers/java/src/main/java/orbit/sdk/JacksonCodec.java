package orbit.sdk;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.util.JsonGeneratorDelegate;
import com.fasterxml.jackson.databind.BeanDescription;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonMappingException;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.MapperFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationConfig;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.cfg.CoercionAction;
import com.fasterxml.jackson.databind.cfg.CoercionInputShape;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.ser.BeanSerializerModifier;
import com.fasterxml.jackson.databind.type.LogicalType;
import com.fasterxml.jackson.datatype.jdk8.Jdk8Module;
import com.fasterxml.jackson.datatype.jsr310.JavaTimeModule;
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
                // Named modules survive a shaded jar that loses the service files.
                .addModules(new JavaTimeModule(), new Jdk8Module())
                .addModule(new SimpleModule("orbit").setSerializerModifier(new FutureGuard()))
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
            // Distinct map keys, such as 1 and "1", can have the same name in JSON.
            generator.enable(JsonGenerator.Feature.STRICT_DUPLICATE_DETECTION);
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

    /** Refuses futures and publishers, for which Jackson would write properties such as {@code done}. */
    private static final class FutureGuard extends BeanSerializerModifier {
        private static final long serialVersionUID = 1;

        @Override
        public JsonSerializer<?> modifySerializer(
                SerializationConfig config, BeanDescription bean, JsonSerializer<?> serializer) {
            if (!Futures.isAsynchronous(bean.getBeanClass())) {
                return serializer;
            }
            return new JsonSerializer<Object>() {
                @Override
                public void serialize(Object value, JsonGenerator json, SerializerProvider provider)
                        throws IOException {
                    throw JsonMappingException.from(
                            json, "await the " + value.getClass().getName() + " first");
                }
            };
        }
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
