-- Orbit's schema for PostgreSQL 15, version 1. Apply it once, in one transaction, with your migration tool.
--
-- Steps       begin_step, begin_compensation and finish make a task's writes commit once. The SDKs call them.
-- Requests    start, signal and signal_key queue a request in your transaction. `orbit-relay postgres` delivers it.
-- Operations  retry and prune.
--
-- The functions run with the rights of their owner, and nobody else may call them until you grant it.

CREATE SCHEMA orbit;

CREATE TABLE orbit.settings (
    single_row boolean PRIMARY KEY DEFAULT true CHECK (single_row),
    schema_version integer NOT NULL DEFAULT 1,
    -- The nodes' limits.payload_bytes.
    max_payload_bytes integer NOT NULL DEFAULT 2097152 CHECK (max_payload_bytes > 0),
    -- Timeouts within a step's transaction. NULL keeps the connection's own value.
    -- The lock timeout is the longer one, so that a waiting delivery outlasts a frozen worker.
    idle_timeout_ms integer DEFAULT 20000 CHECK (idle_timeout_ms > 0),
    lock_timeout_ms integer DEFAULT 30000 CHECK (lock_timeout_ms > 0),
    -- Without NOTIFY, the relay finds a request at its next poll.
    notify_relay boolean NOT NULL DEFAULT true
);
INSERT INTO orbit.settings DEFAULT VALUES;

-- Shared helpers ------------------------------------------------------------------------------------------------------

-- Parses JSON for comparison. jsonb rejects \u0000 and unpaired surrogates, so those escapes are rewritten first.
CREATE FUNCTION orbit._comparable(value text) RETURNS jsonb LANGUAGE sql IMMUTABLE
RETURN regexp_replace(coalesce(nullif(value, ''), 'null'), E'\\\\u(0000|d[89a-f])', E'\\\\u0001\\1', 'gi')::jsonb;

CREATE FUNCTION orbit._has_unpaired_surrogate(value text) RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN strpos(value, E'\\u') > 0
    AND regexp_replace(value, E'\\\\\\\\|\\\\ud[89ab]..\\\\ud[c-f]..', '', 'gi') ~* E'\\\\ud[89a-f]';

-- Orbit acts on a commit as soon as it learns of it, so a crash of Postgres must not take the commit back.
CREATE FUNCTION orbit._require_durable_commit() RETURNS text LANGUAGE sql
RETURN CASE WHEN current_setting('synchronous_commit') = 'off' THEN set_config('synchronous_commit', 'on', true) END;

-- Steps ---------------------------------------------------------------------------------------------------------------
--
--   no row ── step ──▶ (running) ──▶ done ── compensation ──▶ (undoing) ──▶ undone
--      └───── compensation of an unknown outcome ──▶ blocked
--
-- The states in parentheses are never committed, so only their own transaction sees them.

CREATE TABLE orbit.effects (
    idempotency_key text COLLATE "C" PRIMARY KEY,
    state text NOT NULL,
    task text,
    execution_id text,
    step text,
    input_digest bytea,
    -- SQL's NULL means absent or pruned. JSON's null is a value.
    output json,
    compensation_output json,
    updated_at timestamptz NOT NULL DEFAULT now()
);

-- Fails the task without a retry. The SQLSTATE tells the SDK whether the outcome is unknown.
CREATE FUNCTION orbit._fail(code text, outcome text, message text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    RAISE EXCEPTION 'orbit: %: %', code, message
        USING ERRCODE = CASE outcome WHEN 'no effect' THEN 'OR001' WHEN 'unknown' THEN 'OR002' END;
END $$;

-- Inserts the key's row, and returns false if it exists. The unique index makes a concurrent delivery wait here.
-- Every step runs this, so it uses assignments, which PL/pgSQL evaluates without the executor that PERFORM needs.
CREATE FUNCTION orbit._claim(key text, state text, task text, execution_id text, step text, input_digest bytea)
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    settings orbit.settings;
    ignored text;
BEGIN
    SELECT * INTO STRICT settings FROM orbit.settings;
    IF settings.lock_timeout_ms IS NOT NULL THEN
        ignored := set_config('lock_timeout', settings.lock_timeout_ms::text, true);
    END IF;
    IF settings.idle_timeout_ms IS NOT NULL THEN
        ignored := set_config('idle_in_transaction_session_timeout', settings.idle_timeout_ms::text, true);
    END IF;
    ignored := set_config('orbit.max_payload_bytes', settings.max_payload_bytes::text, true);
    ignored := orbit._require_durable_commit();
    INSERT INTO orbit.effects (idempotency_key, state, task, execution_id, step, input_digest)
    VALUES (key, state, task, execution_id, step, input_digest)
    ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;

-- The first statement of a step's transaction. If `claimed` is a key, run the body and pass that key to orbit.finish.
-- If it is NULL, the step is done, and `stored` is its output.
CREATE FUNCTION orbit.begin_step(
    key text, task text, execution_id text, step text, input text, OUT claimed text, OUT stored text
) LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    digest bytea := sha256(convert_to(orbit._comparable(input)::text, 'UTF8'));
    effect orbit.effects;
BEGIN
    IF coalesce(key, '') = '' THEN
        PERFORM orbit._fail('INVALID_INPUT', 'no effect', 'the task has no idempotency key');
    END IF;
    IF orbit._claim(key, 'running', task, execution_id, step, digest) THEN
        claimed := set_config('orbit.unfinished_key', key, true);
        RETURN;
    END IF;
    SELECT * INTO STRICT effect FROM orbit.effects WHERE idempotency_key = key;
    IF effect.state <> 'done' THEN
        PERFORM orbit._fail('ALREADY_COMPENSATED', 'no effect',
            format('the key %s is %s, so the step cannot run; rerun it to get a new key', key, effect.state));
    ELSIF effect.output IS NULL THEN
        PERFORM orbit._fail('OUTPUT_PRUNED', 'unknown',
            format('the key %s is done, but orbit.prune has removed its output; resolve the step by hand', key));
    ELSIF effect.input_digest <> digest THEN
        PERFORM orbit._fail('KEY_REUSED', 'unknown',
            format('the key %s is done with another input; see its row in orbit.effects', key));
    END IF;
    stored := effect.output;
END $$;

-- The first statement of a compensation's transaction. `input` names the step's `idempotency_key`, and has `unknown`.
-- If `claimed` is a key, run the body with the step's output in `stored`, and pass that key to orbit.finish.
-- If it is NULL, there is nothing to undo, and `stored` is the compensation's output. Commit in both cases.
CREATE FUNCTION orbit.begin_compensation(execution_id text, step text, input text, OUT claimed text, OUT stored text)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    request jsonb := orbit._comparable(input);
    key text := request ->> 'idempotency_key';
    effect orbit.effects;
BEGIN
    IF (jsonb_typeof(request -> 'idempotency_key') = 'string' AND key <> ''
        AND jsonb_typeof(request -> 'unknown') = 'boolean') IS NOT TRUE THEN
        PERFORM orbit._fail('INVALID_INPUT', 'no effect',
            'a compensation''s input needs the string idempotency_key and the boolean unknown of its step');
    END IF;
    IF orbit._claim(key, 'blocked', NULL, execution_id, step, NULL) AND request -> 'unknown' = 'false' THEN
        PERFORM orbit._fail('EFFECT_NOT_RECORDED', 'no effect', format(
            'the step succeeded, but orbit.effects has no key %s; '
            'it ran unwrapped or in another database, or an operator resolved it', key));
    END IF;
    UPDATE orbit.effects SET state = 'undoing' WHERE idempotency_key = key AND state = 'done' RETURNING * INTO effect;
    IF NOT FOUND THEN
        SELECT coalesce(compensation_output, 'null') INTO STRICT stored FROM orbit.effects WHERE idempotency_key = key;
        RETURN;
    END IF;
    IF effect.output IS NULL THEN
        PERFORM orbit._fail('OUTPUT_PRUNED', 'no effect',
            format('the key %s is done, but orbit.prune has removed its output; undo the step by hand', key));
    END IF;
    claimed := set_config('orbit.unfinished_key', key, true);
    stored := effect.output;
END $$;

-- The last statement before the commit. It stores the output of the step or compensation that has claimed the key.
-- A scan of the whole table would make all serializable steps conflict with each other.
CREATE FUNCTION orbit.finish(key text, result text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
DECLARE
    max_bytes integer := nullif(current_setting('orbit.max_payload_bytes', true), '');
    ignored text := set_config('orbit.unfinished_key', '', true);
BEGIN
    UPDATE orbit.effects SET
        state = CASE state WHEN 'running' THEN 'done' ELSE 'undone' END,
        output = CASE state WHEN 'running' THEN result::json ELSE output END,
        compensation_output = CASE state WHEN 'undoing' THEN result::json END,
        updated_at = now()
    WHERE idempotency_key = key AND state IN ('running', 'undoing');
    IF NOT FOUND THEN
        PERFORM orbit._fail('TRANSACTION_ENDED', 'unknown',
            'the body ended its transaction, and any later writes were not protected; remove its COMMIT or ROLLBACK');
    ELSIF octet_length(result) > max_bytes THEN
        PERFORM orbit._fail('OUTPUT_TOO_LARGE', 'no effect',
            format('the output has %s bytes, and the limit is %s; rolled back', octet_length(result), max_bytes));
    ELSIF result IS NULL OR orbit._has_unpaired_surrogate(result) THEN
        PERFORM orbit._fail('INVALID_OUTPUT', 'no effect',
            'the output is missing or has an unpaired surrogate; rolled back');
    END IF;
END $$;

-- Refuses a commit before orbit.finish, which would keep half of the body's writes.
CREATE FUNCTION orbit._require_finish() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('orbit.unfinished_key') <> '' THEN
        RAISE EXCEPTION 'orbit: TRANSACTION_ENDED: the body used COMMIT or SET CONSTRAINTS ALL IMMEDIATE; rolled back'
            USING ERRCODE = 'OR002';
    END IF;
    RETURN NULL;
END $$;

CREATE CONSTRAINT TRIGGER require_finish AFTER INSERT OR UPDATE ON orbit.effects DEFERRABLE INITIALLY DEFERRED
FOR EACH ROW WHEN (NEW.state IN ('running', 'undoing')) EXECUTE FUNCTION orbit._require_finish();

-- Requests ------------------------------------------------------------------------------------------------------------

CREATE TABLE orbit.outbox (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    -- start, signal or signal_key.
    kind text NOT NULL,
    -- pending, sent or failed.
    state text NOT NULL DEFAULT 'pending',
    -- The requests of one execution, or of one workflow and correlation key, are sent in order.
    ordering_key text COLLATE "C" NOT NULL,
    workflow text,
    execution_id text,
    version text,
    priority integer,
    fairness_key text,
    signal text,
    correlation_key text,
    dedup_id text,
    ttl_ms bigint,
    -- NULL once pruned.
    payload json,
    payload_bytes integer NOT NULL,
    attempts integer NOT NULL DEFAULT 0,
    error_code text,
    error_message text,
    -- The time of the call, or of the last retry or resend by an operator.
    queued_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    due_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    -- Of a pending signal: the time since which Orbit has answered that its execution does not exist.
    not_found_since timestamptz,
    finished_at timestamptz
);
CREATE INDEX outbox_due ON orbit.outbox (due_at) WHERE state = 'pending';
CREATE INDEX outbox_order ON orbit.outbox (ordering_key, (kind <> 'start'), id) WHERE state = 'pending';
CREATE INDEX outbox_failed ON orbit.outbox (id) WHERE state = 'failed';

CREATE FUNCTION orbit._require(is_valid boolean, message text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF is_valid IS NOT TRUE THEN
        RAISE EXCEPTION 'orbit: %', message USING ERRCODE = 'invalid_parameter_value';
    END IF;
END $$;

CREATE FUNCTION orbit._require_name(parameter text, value text, max_bytes integer) RETURNS void LANGUAGE sql
RETURN orbit._require(
    octet_length(value) BETWEEN 1 AND max_bytes AND value !~ E'[\\x01-\\x1f\\x7f-\\x9f]',
    parameter || ' must have 1 to ' || max_bytes::text || ' bytes, and no control characters');

CREATE FUNCTION orbit._require_execution_id(value text) RETURNS void LANGUAGE sql
RETURN orbit._require(
    length(value) <= 200 AND value COLLATE "C" ~ '^[A-Za-z0-9_.:-]+$' AND value ~ '[^.]',
    'execution_id must have 1 to 200 characters from A-Z a-z 0-9 - _ . : and not only dots');

-- The relay would retry any other text for ever, as a version that is not deployed yet.
CREATE FUNCTION orbit._require_version(value text) RETURNS void LANGUAGE sql
RETURN orbit._require(
    length(value) <= 256 AND value COLLATE "C" ~ '^[0-9]+[.][0-9]+[.][0-9]+([-+][A-Za-z0-9.+-]+)?$',
    'version must be a semantic version such as 1.0.0, or NULL for the latest');

-- Checks the payload of a new request, prepares its commit, and returns its size.
CREATE FUNCTION orbit._admit(parameter text, payload json) RETURNS integer LANGUAGE plpgsql AS $$
DECLARE
    settings orbit.settings;
    bytes integer := octet_length(payload::text);
BEGIN
    SELECT * INTO STRICT settings FROM orbit.settings;
    PERFORM orbit._require(payload IS NOT NULL, parameter || ' is NULL; pass a JSON value, or omit it'),
        orbit._require(bytes <= settings.max_payload_bytes,
            format('%s has %s bytes, and the limit is %s', parameter, bytes, settings.max_payload_bytes)),
        orbit._require(NOT orbit._has_unpaired_surrogate(payload::text), parameter || ' has an unpaired surrogate'),
        orbit._require_durable_commit(),
        CASE WHEN settings.notify_relay THEN pg_notify('orbit_outbox', '') END;
    RETURN bytes;
END $$;

-- Starts an execution if the transaction commits. Returns the id of the row in orbit.outbox.
CREATE FUNCTION orbit.start(
    workflow text, execution_id text, input json DEFAULT '{}',
    version text DEFAULT NULL, priority integer DEFAULT NULL, fairness_key text DEFAULT NULL, OUT request_id bigint
) LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM orbit._require_name('workflow', workflow, 256),
        orbit._require_execution_id(execution_id),
        CASE WHEN version IS NOT NULL THEN orbit._require_version(version) END,
        CASE WHEN priority IS NOT NULL THEN orbit._require(priority BETWEEN 1 AND 5, 'priority must be 1 to 5') END,
        CASE WHEN fairness_key IS NOT NULL THEN orbit._require_name('fairness_key', fairness_key, 256) END;
    INSERT INTO orbit.outbox (
        kind, ordering_key, workflow, execution_id, version, priority, fairness_key, payload, payload_bytes
    ) VALUES (
        'start', execution_id, workflow, execution_id, version, priority, fairness_key,
        input, orbit._admit('input', input)
    ) RETURNING id INTO request_id;
END $$;

-- Signals an execution if the transaction commits. Returns the id of the row in orbit.outbox.
CREATE FUNCTION orbit.signal(
    execution_id text, signal text, payload json DEFAULT '{}', dedup_id text DEFAULT NULL, OUT request_id bigint
) LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    -- The row's id would not do: a restored or second database hands out the same ids again.
    dedup_id := coalesce(dedup_id, gen_random_uuid()::text);
    PERFORM orbit._require_execution_id(execution_id),
        orbit._require_name('signal', signal, 200),
        orbit._require_name('dedup_id', dedup_id, 200);
    INSERT INTO orbit.outbox (kind, ordering_key, execution_id, signal, dedup_id, payload, payload_bytes)
    VALUES ('signal', execution_id, execution_id, signal, dedup_id, payload, orbit._admit('payload', payload))
    RETURNING id INTO request_id;
END $$;

-- Signals the wait that has this correlation key, if the transaction commits. Returns the id of the row.
CREATE FUNCTION orbit.signal_key(
    workflow text, signal text, key text, payload json DEFAULT '{}',
    dedup_id text DEFAULT NULL, ttl interval DEFAULT NULL, OUT request_id bigint
) LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    dedup_id := coalesce(dedup_id, gen_random_uuid()::text);
    PERFORM orbit._require_name('workflow', workflow, 256),
        orbit._require_name('signal', signal, 200),
        orbit._require(octet_length(key) BETWEEN 1 AND 1024, 'key must have 1 to 1024 bytes'),
        orbit._require_name('dedup_id', dedup_id, 200),
        orbit._require(ttl IS NULL OR ttl BETWEEN '1 second' AND '90 days', 'ttl must be 1 second to 90 days');
    -- An execution id has no slash, so the two kinds of ordering key cannot collide.
    INSERT INTO orbit.outbox (
        kind, ordering_key, workflow, signal, correlation_key, dedup_id, ttl_ms, payload, payload_bytes
    ) VALUES (
        'signal_key', workflow || '/' || key, workflow, signal, key, dedup_id, extract(epoch FROM ttl) * 1000,
        payload, orbit._admit('payload', payload)
    ) RETURNING id INTO request_id;
END $$;

-- Operations ----------------------------------------------------------------------------------------------------------

-- Queues a failed request again.
CREATE FUNCTION orbit.retry(request_id bigint) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE orbit.outbox SET state = 'pending', attempts = 0, queued_at = now(), due_at = now(), finished_at = NULL
    WHERE id = request_id AND state = 'failed';
    PERFORM orbit._require(FOUND, format('orbit.outbox has no failed request %s', request_id));
END $$;

-- Removes the outputs and sent payloads that are older than `age`, and returns the numbers of changed rows.
-- Keys and states stay: without its row, a step would run again, or be cancelled without its compensation.
CREATE FUNCTION orbit.prune(age interval, OUT effects bigint, OUT requests bigint)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM orbit._require(age >= '0', 'age must not be negative or NULL');
    UPDATE orbit.effects SET input_digest = NULL, output = NULL, compensation_output = NULL
    WHERE updated_at < now() - age AND output IS NOT NULL;
    GET DIAGNOSTICS effects = ROW_COUNT;
    UPDATE orbit.outbox SET payload = NULL WHERE state = 'sent' AND finished_at < now() - age AND payload IS NOT NULL;
    GET DIAGNOSTICS requests = ROW_COUNT;
END $$;

REVOKE ALL ON ALL FUNCTIONS IN SCHEMA orbit FROM PUBLIC;
