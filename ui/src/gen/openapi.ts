// Generated from the OpenAPI document by `make generate`. Do not edit.

import type { Json as Payload } from "../lib/json";

export type paths = Record<string, never>;
export type webhooks = Record<string, never>;
export interface components {
    schemas: {
        ActivityInterval: {
            cancelled?: number;
            completed: number;
            duration_p50_ms?: number;
            duration_p95_ms?: number;
            expected_failures?: number;
            failed: number;
            failed_attempts: number;
            failures_by_code?: {
                [key: string]: number;
            };
            start_ms: number;
            started: number;
        };
        Annotation: {
            definition_hash?: string;
            from_definition_hash?: string;
            from_step?: string;
            from_version?: string;
            message?: string;
            origin_execution_id?: string;
            origin_run?: number;
            revised_steps: string[];
            seq: number;
            timestamp_ms: number;
            type: string;
            version?: string;
            with_input?: boolean;
        };
        BackfillScheduleRequest: {
            from: string;
            keep_live?: boolean | null;
            to: string;
        };
        BackfillScheduleResponse: {
            occurrences: number;
            warnings?: string[];
        };
        BacktestExample: {
            detail?: string;
            execution_id: string;
        };
        BacktestGroup: {
            count: number;
            examples: components["schemas"]["BacktestExample"][];
            kind: string;
            message: string;
            step?: string;
        };
        BacktestWorkflowRequest: {
            cursor?: string | null;
            filter?: components["schemas"]["ExecutionFilterInput"];
            format?: string | null;
            limit?: number | null;
            source: string;
        };
        BacktestWorkflowResponse: {
            changed: number;
            groups: components["schemas"]["BacktestGroup"][];
            next_cursor?: string;
            unchanged: number;
            untested: number;
            workflow: string;
        };
        Backup: {
            bytes: number;
            cluster: string;
            error?: string;
            groups: number;
            groups_done: number;
            id: string;
            restore_from_ms?: number;
            restore_points: number;
            restore_until_ms?: number;
            status: string;
            version?: string;
        };
        Batch: {
            action: string;
            at_least?: boolean;
            batch_id: string;
            created_at_ms: components["schemas"]["Time"];
            done: components["schemas"]["Count"];
            errors: components["schemas"]["BatchFault"][];
            failed: components["schemas"]["Count"];
            finished_at_ms?: components["schemas"]["Time"];
            needed_consent?: components["schemas"]["Count"];
            note?: string;
            skipped?: components["schemas"]["Count"];
            status: "RUNNING" | "DONE";
            stopped?: boolean;
            total: components["schemas"]["Count"];
            version?: string;
            warned?: components["schemas"]["Count"];
            warnings?: string[];
        };
        BatchBody: {
            action: "cancel" | "pause" | "resume" | "redrive" | "signal" | "delete" | "migrate" | "retry_now" | "rerun" | "retain";
            at?: "now" | "next_run" | null;
            drop_compensations?: boolean | null;
            dry_run?: boolean | null;
            execution_ids?: components["schemas"]["ExecutionId"][] | null;
            filter: components["schemas"]["BatchFilter"];
            for_ms?: number | null;
            force?: boolean | null;
            from_step?: string | null;
            list_ids?: boolean | null;
            note?: string | null;
            on_repeat?: "run" | "skip" | null;
            output?: unknown;
            payload?: unknown;
            predict?: boolean | null;
            reason?: string | null;
            redrive_action?: "retry" | "resolve" | "fail" | null;
            signal?: string | null;
            steps?: string[] | null;
            update_queued_tasks?: boolean | null;
            version?: string | null;
            with_children?: boolean | null;
        };
        BatchFault: {
            code: string;
            execution_id: components["schemas"]["ExecutionId"];
            message: string;
        };
        BatchFaultMessage: {
            code: string;
            execution_id: string;
            message: string;
        };
        BatchFilter: {
            attention?: boolean | null;
            attr?: string[] | null;
            attr_in?: string[] | null;
            compare?: string[] | null;
            error_code?: string | null;
            finished_since?: string | number | null;
            finished_until?: string | number | null;
            id_prefix?: string | null;
            parent?: string | null;
            problem?: "stuck" | "internal_error" | "suspended" | "no_worker" | "retrying" | "long_pause" | "refused_migration" | "compensation_failed" | "failed" | null | "stalled" | "uncertain_effects" | "time_ahead" | "long_attempt" | "late_success" | "dropped_signal" | "cancelled_rerun" | "repeated_signal";
            schedule?: string | null;
            since?: string | number | null;
            status?: string | null;
            step?: string | null;
            until?: string | number | null;
            version?: string | null;
            workflow?: string | null;
            workflows?: string[] | null;
        } & {
            [key: string]: string | number | boolean;
        };
        BatchMessage: {
            action: string;
            at_least: boolean;
            batch_id: string;
            created_at_ms: number;
            done: number;
            errors: components["schemas"]["BatchFaultMessage"][];
            failed: number;
            finished_at_ms?: number;
            needed_consent?: number;
            note?: string;
            skipped?: number;
            status: string;
            stopped: boolean;
            total: number;
            version?: string;
            warned?: number;
            warnings?: string[];
        };
        BatchPrediction: {
            needs_consent?: components["schemas"]["PredictedConsent"][];
            refusals: components["schemas"]["PredictedRefusal"][];
            tested: components["schemas"]["Count"];
        };
        BatchStarted: {
            at_least?: boolean;
            batch_id?: string;
            execution_ids?: components["schemas"]["ExecutionId"][];
            prediction?: components["schemas"]["BatchPrediction"];
            total: components["schemas"]["Count"];
            warnings?: string[];
        };
        BufferedSignal: {
            seq: number;
            signal: string;
        };
        Caller: {
            actions: string[];
            ids?: string[];
            name?: string;
            operations: string[];
            payloads?: boolean;
            workflows: string[];
        };
        CancelBody: {
            force?: boolean | null;
            reason?: string | null;
        };
        CheckBody: {
            shard?: number | null;
        };
        CheckMigrationRequest: {
            at?: string | null;
            cursor?: string | null;
            drop_compensations?: boolean | null;
            execution_ids?: string[] | null;
            filter?: components["schemas"]["ExecutionFilterInput"];
            has_execution_ids?: boolean | null;
            update_queued_tasks?: boolean | null;
            version: string;
        };
        CheckMigrationResponse: {
            movable: number;
            next_cursor?: string;
            obstacles: components["schemas"]["FindingGroup"][];
            refused: number;
            unchanged: number;
            version: string;
            warnings: components["schemas"]["FindingGroup"][];
        };
        CheckReport: {
            findings_total: number;
            shards: components["schemas"]["ShardCheck"][];
        };
        ChildPin: {
            child: string;
            child_version: string;
            latest?: string;
            parent: string;
            parent_version: string;
            withdrawn: boolean;
        };
        Cluster: {
            cluster: string;
            format: number;
            nodes: components["schemas"]["ClusterNode"][];
            paused?: boolean;
        };
        ClusterNode: {
            address: string;
            answers: boolean;
            condition?: components["schemas"]["NodeCondition"];
            format: number;
            id: number;
            is_this: boolean;
            joined_at_ms: number;
            leads: number;
            leaving?: boolean;
            name: string;
            version: string;
        };
        ClusterPlacement: {
            nodes: components["schemas"]["NodePlacement"][];
            replicas?: number;
            settled: boolean;
            shards: components["schemas"]["ShardReplicas"][];
            warnings: string[];
        };
        ClusterPlan: {
            held: components["schemas"]["HeldLeadership"][];
            moves: components["schemas"]["PlannedMove"][];
            refused?: string;
            without?: number;
        };
        ComparedVersion: {
            at_least: boolean;
            open: number;
            version: string;
        };
        CompleteRequest: {
            free_slots?: number | null;
            output?: unknown;
            token: string;
            worker_session_id?: string | null;
        };
        Count: number;
        CountStepsResponse: {
            at_least: boolean;
            executions: number;
            steps: components["schemas"]["StepCount"][];
            unavailable_shards?: number[];
        };
        Counted: {
            at_least?: boolean;
            count: components["schemas"]["Count"];
            groups?: components["schemas"]["ExecutionCount"][];
            unavailable_shards?: components["schemas"]["Count"][];
            warnings?: string[];
        };
        CreateBackupRequest: {
            target?: string | null;
        };
        CreateCompletionTokenRequest: {
            token: string;
        };
        CreateCompletionTokenResponse: {
            completion_token: string;
        };
        CreateScheduleRequest: {
            catch_up_window?: string | null;
            cron?: string | null;
            fairness_key?: string | null;
            input?: components["schemas"]["Json"];
            interval?: string | null;
            jitter?: string | null;
            overlap?: string | null;
            paused?: boolean | null;
            priority?: number | null;
            replace?: boolean | null;
            schedule_id: string;
            timezone?: string | null;
            version?: string | null;
            workflow: string;
        };
        CreateWebhookRequest: {
            dry_run?: boolean | null;
            name?: string | null;
            secret?: string | null;
            settings?: components["schemas"]["WebhookSettingsInput"];
        };
        DeferRequest: {
            token: string;
        };
        DeferredResultResponse: {
            accepted: boolean;
            reason?: string;
        };
        DefinitionChange: {
            after?: components["schemas"]["Json"];
            before?: components["schemas"]["Json"];
            field: string;
            kind: string;
            step?: string;
        };
        DeleteKeyedSignalsResponse: {
            deleted: number;
            delivering_to?: string;
        };
        DeleteLimitResponse: {
            name: string;
        };
        DeleteScheduleResponse: Record<string, never>;
        DeleteWebhookResponse: {
            name: string;
        };
        Deployment: {
            deployed_at_ms: number;
            version: string;
        };
        DiffWorkflowResponse: {
            changes: components["schemas"]["DefinitionChange"][];
            from: components["schemas"]["ComparedVersion"];
            name: string;
            to: components["schemas"]["ComparedVersion"];
            truncated?: boolean;
        };
        Document: {
            [key: string]: unknown;
        };
        DrainWorkerRequest: {
            undo?: boolean | null;
            worker_id: string;
        };
        DrainWorkerResponse: {
            drained: boolean;
            in_flight: number;
            warnings: string[];
            worker_id: string;
        };
        Effect: {
            count: number;
            kind: string;
            message: string;
            step?: string;
        };
        Erasure: {
            erased_before_ms?: number;
            nodes: components["schemas"]["NodeErasure"][];
            requested_at_ms?: number;
            running: boolean;
        };
        Error: {
            error: {
                code: string;
                details?: {
                    [key: string]: unknown;
                };
                message: string;
            };
        };
        ErrorMessage: {
            code: string;
            message: string;
        };
        ErrorSummary: {
            code: string;
            message: string;
        };
        EvaluateExpressionRequest: {
            expression: string;
        };
        EvaluateExpressionResponse: {
            value?: components["schemas"]["Json"];
        };
        Event: {
            seq: components["schemas"]["Count"];
            timestamp_ms: components["schemas"]["Time"];
            type: string;
        } & {
            [key: string]: unknown;
        };
        ExecutionChange: {
            attention: boolean;
            created_at_ms: number;
            error_code?: string;
            execution_id: string;
            expected_failure: boolean;
            id: string;
            item_kinds: string[];
            kind: string;
            open_items?: number;
            run: number;
            seq: number;
            status?: string;
            time_ms: number;
            version: string;
            workflow: string;
        };
        ExecutionCount: {
            count: components["schemas"]["Count"];
            error_code?: string;
            version?: string;
            workflow?: string;
        };
        ExecutionFilterInput: {
            attention?: boolean | null;
            attributes?: {
                [key: string]: string;
            } | null;
            error_code?: string | null;
            id_prefix?: string | null;
            parent?: string | null;
            problem?: string | null;
            schedule?: string | null;
            since_ms?: number | null;
            status?: string | null;
            until_ms?: number | null;
            version?: string | null;
            without_attention?: boolean | null;
            workflow?: string | null;
        };
        ExecutionId: string;
        ExecutionParent: {
            attempt: number;
            created_at_ms: number;
            execution_id: string;
            run: number;
            step: string;
        };
        ExecutionSummary: {
            attention: number;
            attributes?: components["schemas"]["Json"];
            created_at_ms: number;
            definition_hash: string;
            error?: components["schemas"]["ErrorMessage"];
            execution_id: string;
            finished_at_ms?: number;
            parent?: components["schemas"]["ExecutionParent"];
            problems: components["schemas"]["Problem"][];
            run: number;
            schedule_id?: string;
            status: string;
            updated_at_ms: number;
            version: string;
            workflow: string;
        };
        Executions: {
            as_of_ms: components["schemas"]["Time"];
            executions: components["schemas"]["Summary"][];
            next_cursor?: string;
            unavailable_shards?: components["schemas"]["Count"][];
            warnings?: string[];
        };
        Explanation: {
            annotations: components["schemas"]["Annotation"][];
            as_of_ms: number;
            compensation?: string;
            internal_error?: components["schemas"]["ErrorMessage"];
            last_seq: number;
            latest_run: number;
            limit?: components["schemas"]["LimitWait"];
            message: string;
            next_version?: string;
            parent_execution_id?: string;
            parent_unit?: string;
            retained_until_ms?: number;
            root_cause?: components["schemas"]["RootCause"];
            schedule_id?: string;
            steps: components["schemas"]["StepSummary"][];
            summary: components["schemas"]["ExecutionSummary"];
            superseded_by?: string;
            trace_id?: string;
            uncertain_effects?: string[];
            uncertain_effects_omitted?: number;
            units: components["schemas"]["UnitSummary"][];
            units_omitted: number;
        };
        FailDeferredRequest: {
            details?: components["schemas"]["Json"];
            error_code: string;
            error_message?: string | null;
            retryable?: boolean | null;
            unknown?: boolean | null;
        };
        FailRequest: {
            details?: components["schemas"]["Json"];
            error_code: string;
            error_message?: string | null;
            free_slots?: number | null;
            retry_after_ms?: number | null;
            retryable?: boolean | null;
            token: string;
            unknown?: boolean | null;
            worker_session_id?: string | null;
        };
        Finding: {
            advice: string;
            execution_id?: string;
            expected: string;
            found: string;
            place: string;
            rule: string;
            run?: number;
        };
        FindingGroup: {
            count: number;
            execution_ids: string[];
            message: string;
            step?: string;
        };
        ForecastChange: {
            change: string;
            execution_id: string;
            units: string[];
            units_omitted: number;
        };
        Founded: {
            cluster: string;
            node_id: number;
            silent_seeds?: string[];
        };
        FunctionEntryInput: {
            action: string;
            cause?: string | null;
            error_code?: string | null;
            error_message?: string | null;
            label?: string | null;
            payload?: components["schemas"]["Json"];
            seen?: number | null;
            spec?: components["schemas"]["Json"];
            step?: string | null;
            token?: string | null;
        };
        FunctionStep: {
            error_code?: string;
            error_message: string;
            finished_at_ms: number;
            is_revocable?: boolean;
            payload?: components["schemas"]["Json"];
            seq: number;
            spec?: components["schemas"]["Json"];
            step: string;
            unknown: boolean;
        };
        GetActivityResponse: {
            deployments: components["schemas"]["Deployment"][];
            interval_ms: number;
            intervals: components["schemas"]["ActivityInterval"][];
        };
        GetEffectsResponse: {
            ledgers: components["schemas"]["RunLedger"][];
            truncated: boolean;
            unavailable_execution_ids: string[];
        };
        GetLimitResponse: {
            keys: components["schemas"]["LimitKey"][];
            limit: components["schemas"]["Limit"];
            sampled: boolean;
        };
        Health: {
            active_executions: components["schemas"]["Count"];
            api_version: "orbit-api/1";
            broken_links?: components["schemas"]["Count"][];
            condition: components["schemas"]["NodeCondition"];
            degraded?: string;
            ir_versions: components["schemas"]["Texts"];
            node: string;
            reason?: string;
            remote_shards?: components["schemas"]["Count"][];
            runtime_version: string;
            shards: components["schemas"]["Shard"][];
            status: "ok" | "starting" | "cut_off" | "draining";
            time_warning?: {
                difference_ms: components["schemas"]["Count"];
                kind: string;
                message: string;
            };
            unavailable_shards?: components["schemas"]["Count"][];
            worker_sessions: components["schemas"]["Count"];
        };
        HeartbeatRequest: {
            tokens?: string[] | null;
            worker_session_id: string;
        };
        HeartbeatResponse: {
            accepted: boolean;
            cancel: components["schemas"]["Texts"];
        };
        HeldLeadership: {
            node: number;
            remaining_ms: number;
            shard?: number;
        };
        History: {
            annotations?: components["schemas"]["Annotation"][];
            events: components["schemas"]["Event"][];
            execution_id: components["schemas"]["ExecutionId"];
            next?: components["schemas"]["Count"];
            run: components["schemas"]["Count"];
        };
        HmacSettings: {
            algorithm?: string;
            encoding?: string;
            header?: string;
            prefix?: string;
            timestamp_header?: string;
        };
        HmacSettingsInput: {
            algorithm?: string | null;
            encoding?: string | null;
            header?: string | null;
            prefix?: string | null;
            timestamp_header?: string | null;
        };
        JoinClusterRequest: {
            seeds: string[];
        };
        JoinClusterResponse: {
            seeds: string[];
        };
        Json: Payload;
        KeyedSignal: {
            dedup_id?: string;
            error?: string;
            execution_id?: string;
            expires_at_ms: number;
            key: string;
            received_at_ms: number;
            signal: string;
            state: string;
        };
        KeyedWait: {
            execution_id: string;
            run: number;
            signals: string[];
            since_ms: number;
            unit: string;
        };
        LeaveBody: {
            lost?: boolean | null;
            node_id: number;
        };
        LedgerEffect: {
            execution_ids: string[];
            idempotency_key: string;
            kind: string;
            owner_execution_id?: string;
            state: string;
            task_name?: string;
            unit: string;
            updated_at_ms: number;
        };
        LedgerItem: {
            id: string;
            kind: string;
            message: string;
            owner_execution_id?: string;
            reason?: string;
            settled_at_ms?: number;
            settled_by?: string;
            since_ms: number;
            state: string;
            unit?: string;
        };
        LedgerSignal: {
            name: string;
            received_at_ms: number;
            seq: number;
            state: string;
            unit?: string;
        };
        Limit: {
            created_at_ms: number;
            name: string;
            revision: number;
            settings: components["schemas"]["LimitSettings"];
            updated_at_ms: number;
            usage: components["schemas"]["LimitUsage"];
        };
        LimitBacklog: {
            at_least: boolean;
            count: number;
            execution_id: string;
            limit: string;
            since_ms: number;
            workflow: string;
        };
        LimitKey: {
            concurrency?: number;
            held: number;
            holders: components["schemas"]["Permit"][];
            key: string;
            next_grant_at_ms?: number;
            rate?: string;
            waiters: components["schemas"]["Permit"][];
            waiting: number;
        };
        LimitOverride: {
            burst?: number;
            concurrency?: number;
            rate?: string;
        };
        LimitOverrideInput: {
            burst?: number | null;
            concurrency?: number | null;
            rate?: string | null;
        };
        LimitSettings: {
            burst?: number;
            concurrency?: number;
            fair?: boolean;
            key?: string;
            key_per_run?: boolean;
            locked?: boolean;
            max_delay?: string;
            overrides: {
                [key: string]: components["schemas"]["LimitOverride"];
            };
            queue_timeout?: string;
            quiet_period?: string;
            rate?: string;
            task?: string;
            when_full?: string;
            within?: string;
            workflow?: string;
        };
        LimitUsage: {
            held: number;
            key_error?: string;
            keys: number;
            partial: boolean;
            waiting: number;
        };
        LimitWait: {
            key: string;
            key_error?: string;
            name: string;
            usage?: components["schemas"]["LimitKey"];
        };
        ListBackupsResponse: {
            backups: components["schemas"]["Backup"][];
            cluster?: string;
            error?: string;
        };
        ListBatchesResponse: {
            batches: components["schemas"]["BatchMessage"][];
            next_cursor?: string;
            unavailable_shards?: number[];
        };
        ListKeyedSignalsResponse: {
            signals: components["schemas"]["KeyedSignal"][];
            truncated: boolean;
            waits: components["schemas"]["KeyedWait"][];
        };
        ListLimitsResponse: {
            limits: components["schemas"]["Limit"][];
        };
        ListPinsResponse: {
            pins: components["schemas"]["ChildPin"][];
        };
        ListProblemsResponse: {
            as_of_ms: number;
            expected_failures?: components["schemas"]["ProblemGroup"];
            groups: components["schemas"]["ProblemGroup"][];
            limit_backlogs?: components["schemas"]["LimitBacklog"][];
            other_stalls?: components["schemas"]["StalledWork"][];
            read_only_shards?: number[];
            unavailable_shards?: number[];
            unreachable_nodes: number[];
            warnings?: string[];
        };
        ListQueuesResponse: {
            queues: components["schemas"]["QueueSummary"][];
            unavailable_shards?: number[];
            unreachable_nodes: number[];
        };
        ListSchedulesResponse: {
            next_cursor?: string;
            schedules: components["schemas"]["Schedule"][];
        };
        ListWebhookDeliveriesResponse: {
            deliveries: components["schemas"]["WebhookDelivery"][];
        };
        ListWebhooksResponse: {
            webhooks: components["schemas"]["Webhook"][];
        };
        MigrateExecutionRequest: {
            at?: string | null;
            drop_compensations?: boolean | null;
            dry_run?: boolean | null;
            update_queued_tasks?: boolean | null;
            version: string;
        };
        MigrateExecutionResponse: {
            effects: components["schemas"]["Effect"][];
            execution_id: string;
            from_version: string;
            obstacles: components["schemas"]["MigrationFinding"][];
            outcome: string;
            run: number;
            version: string;
            warnings: components["schemas"]["MigrationFinding"][];
        };
        MigrationFinding: {
            message: string;
            step?: string;
        };
        NoBody: Record<string, never>;
        NodeCondition: {
            clock_ahead_ms?: number;
            clock_off: boolean;
            disk: "ok" | "warning" | "full" | "critical";
            disk_used_ratio: number;
        };
        NodeErasure: {
            erased_before_ms?: number;
            error?: string;
            name: string;
            node: number;
            running: boolean;
        };
        NodePlacement: {
            leaders: number;
            name: string;
            node: number;
            replicas: number;
            state: string;
            zone?: string;
        };
        Parent: {
            attempt: components["schemas"]["Count"];
            created_at_ms: components["schemas"]["Time"];
            execution_id: components["schemas"]["ExecutionId"];
            run: components["schemas"]["Count"];
            step: string;
        };
        PauseScheduleRequest: Record<string, never>;
        PendingWork: {
            count: number;
            examples: string[];
        };
        Permit: {
            execution_id: string;
            since_ms: number;
            unit?: string;
            workflow: string;
        };
        PlannedMove: {
            entries_missing?: number;
            kind: "learn" | "catch_up" | "vote" | "stop_voting" | "remove" | "lead" | "finish_change";
            nodes: number[];
            percent?: number;
            shard?: number;
            waits_for?: string;
        };
        PollRequest: {
            max_tasks: number;
            wait_ms?: number | null;
            worker_session_id: string;
        };
        PredictedConsent: {
            execution_ids: components["schemas"]["ExecutionId"][];
            message: string;
        };
        PredictedRefusal: {
            alternative?: string;
            code: string;
            execution_ids: components["schemas"]["ExecutionId"][];
            message: string;
            parent_ids: components["schemas"]["ExecutionId"][];
        };
        PreviewCommandRequest: {
            action: string;
            change_compensations?: boolean | null;
            drop_compensations?: boolean | null;
            end_attempt?: boolean | null;
            force?: boolean | null;
            has_steps?: boolean | null;
            input?: components["schemas"]["Json"];
            output?: components["schemas"]["Json"];
            payload?: components["schemas"]["Json"];
            redrive_action?: string | null;
            signal?: string | null;
            steps?: string[] | null;
            version?: string | null;
        };
        PreviewCommandResponse: {
            also_redriven?: string[];
            effects: components["schemas"]["Effect"][];
            event_count: number;
            events: components["schemas"]["Json"][];
            execution_id: string;
            if_fails?: components["schemas"]["ForecastChange"][];
            if_succeeds?: components["schemas"]["ForecastChange"][];
            repeats?: components["schemas"]["RepeatedWork"][];
            run: number;
            status: string;
            superseded_by?: string;
            truncated: boolean;
            warnings?: string[];
        };
        PreviewScheduleRequest: {
            after_ms?: number | null;
            count?: number | null;
            cron?: string | null;
            interval?: string | null;
            timezone?: string | null;
        };
        PreviewScheduleResponse: {
            next_at_ms: number[];
            warnings: string[];
        };
        Problem: {
            error_code?: string;
            kind: string;
            message: string;
            since_ms: number;
            task_name?: string;
            unit?: string;
        };
        ProblemCause: {
            advice?: string;
            count: number;
            execution_id: string;
            problem: components["schemas"]["Problem"];
            workflow: string;
        };
        ProblemGroup: {
            at_least: boolean;
            causes: components["schemas"]["ProblemCause"][];
            count: number;
            kind: string;
            oldest_execution_id?: string;
            oldest_since_ms?: number;
        };
        PruneBackupsRequest: {
            dry_run?: boolean | null;
            retention_ms?: number | null;
            target?: string | null;
        };
        PruneBackupsResponse: {
            deleted: string[];
        };
        QueryAnswer: {
            digest?: string;
            execution_id: components["schemas"]["ExecutionId"];
            finished?: boolean;
            omitted?: "value"[];
            query: string;
            value?: components["schemas"]["Json"];
        };
        QueueSummary: {
            at_least: boolean;
            backlog: number;
            contract_version?: string;
            free_slots: number;
            language?: string;
            limited?: number;
            oldest_age_ms: number;
            oldest_limited_ms?: number;
            oldest_running_ms?: number;
            running?: number;
            task_name: string;
            workers: number;
        };
        RaiseBody: {
            dry_run?: boolean | null;
        };
        Raised: {
            from: number;
            raised: boolean;
            to: number;
        };
        ReadChangesRequest: {
            attention?: boolean | null;
            cursor?: string | null;
            exclude_workflows?: string[] | null;
            kinds?: string[] | null;
            limit?: number | null;
            start?: string | null;
            statuses?: string[] | null;
            wait_ms?: number | null;
            workflows?: string[] | null;
        };
        ReadChangesResponse: {
            changes: components["schemas"]["ExecutionChange"][];
            cursor: string;
            has_more: boolean;
            unavailable_shards: number[];
        };
        RedriveBody: {
            action?: "retry" | "resolve" | "fail" | null;
            change_compensations?: boolean | null;
            drop_compensations?: boolean | null;
            end_attempt?: boolean | null;
            input?: unknown;
            item_id?: string | null;
            output?: unknown;
            steps?: string[] | null;
            version?: string | null;
        };
        RegisterRequest: {
            contracts: components["schemas"]["TaskContract"][];
            runtime: string;
            sdk?: string | null;
            slots?: number | null;
            tokens?: string[] | null;
            worker_id: string;
            worker_session_id?: string | null;
        };
        RegisterResponse: {
            accepted: boolean;
            heartbeat_interval_ms: components["schemas"]["Span"];
            max_message_bytes?: components["schemas"]["Count"];
            max_payload_bytes?: components["schemas"]["Count"];
            session_timeout_ms: components["schemas"]["Span"];
            warnings: components["schemas"]["Texts"];
            worker_session_id: string;
        };
        RegisteredWorkflow: {
            created: boolean;
            definition_hash: string;
            has_outdated_pins?: boolean;
            name: string;
            version: string;
            warnings: components["schemas"]["Texts"];
        };
        RegisteredWorkflows: {
            workflows: components["schemas"]["RegisteredWorkflow"][];
        };
        ReinstateWorkflowRequest: Record<string, never>;
        ReinstateWorkflowResponse: {
            latest: string;
            name: string;
            version: string;
        };
        RepeatedWork: {
            execution_id: string;
            units: string[];
            units_omitted: number;
        };
        ReplicaCheck: {
            hash?: string;
            name: string;
            node: number;
            not_compared?: string;
        };
        RerunExecutionRequest: {
            change_compensations?: boolean | null;
            dry_run?: boolean | null;
            from_step: string;
            input?: components["schemas"]["Json"];
            new_execution_id?: string | null;
            version?: string | null;
        };
        RerunExecutionResponse: {
            created: boolean;
            execution_id: string;
            if_fails?: components["schemas"]["ForecastChange"][];
            if_succeeds?: components["schemas"]["ForecastChange"][];
            kept_steps: string[];
            repeated_steps: string[];
            repeats?: components["schemas"]["RepeatedWork"][];
            version: string;
            warnings?: string[];
        };
        Restore: {
            backup_id?: string;
            bytes?: number;
            error?: string;
            groups?: number;
            groups_done?: number;
            resume?: components["schemas"]["ResumeClusterResponse"];
            resumed_at_ms?: number;
            source_cluster?: string;
            status: string;
            time_ms?: number;
        };
        RestoreClusterRequest: {
            at?: string | null;
            backup_id?: string | null;
            cluster?: string | null;
            target?: string | null;
        };
        ResultResponse: {
            accepted: boolean;
            reason?: string;
            tasks?: components["schemas"]["Task"][];
        };
        ResumeClusterRequest: {
            dry_run?: boolean | null;
            extend_timeouts?: boolean | null;
        };
        ResumeClusterResponse: {
            overdue_schedules?: components["schemas"]["PendingWork"];
            overdue_timeouts?: components["schemas"]["PendingWork"];
            overdue_timers?: components["schemas"]["PendingWork"];
            tasks_in_flight?: components["schemas"]["PendingWork"];
            timeouts_extended_by_ms?: number;
            was_paused: boolean;
        };
        ResumeScheduleRequest: Record<string, never>;
        RetainExecutionRequest: {
            for_ms: number;
        };
        RetainExecutionResponse: {
            execution_id: string;
            retained_until_ms?: number;
        };
        RootCause: {
            execution_id: string;
            message: string;
            unit?: string;
        };
        RotateWebhookSecretRequest: {
            grace_ms?: number | null;
            secret?: string | null;
        };
        Run: {
            created_at_ms: components["schemas"]["Time"];
            finished_at_ms?: components["schemas"]["Time"];
            run: components["schemas"]["Count"];
            status: components["schemas"]["Status"];
        };
        RunLedger: {
            closed_items: components["schemas"]["LedgerItem"][];
            effects: components["schemas"]["LedgerEffect"][];
            effects_omitted: number;
            execution_id: string;
            items_omitted: number;
            open_items: components["schemas"]["LedgerItem"][];
            parent_execution_id?: string;
            parent_unit?: string;
            run: number;
            signals: components["schemas"]["LedgerSignal"][];
            signals_omitted: number;
            status: string;
            workflow: string;
        };
        Runs: {
            next?: components["schemas"]["Count"];
            runs: components["schemas"]["Run"][];
        };
        Schedule: {
            backlog: components["schemas"]["ScheduleBacklog"][];
            buffered_at_ms?: number;
            catch_up_window?: string;
            change?: string;
            created_at_ms: number;
            cron?: string;
            fairness_key?: string;
            input?: components["schemas"]["Json"];
            interval?: string;
            jitter?: string;
            next_at_ms: number[];
            overlap: string;
            paused: boolean;
            priority?: number;
            recent: components["schemas"]["ScheduleOccurrence"][];
            revision: number;
            running: string[];
            schedule_id: string;
            timezone?: string;
            updated_at_ms: number;
            version?: string;
            warnings: string[];
            workflow: string;
        };
        ScheduleBacklog: {
            cause: string;
            from_ms: number;
            to_ms: number;
        };
        ScheduleOccurrence: {
            cause: string;
            execution_id?: string;
            handled_at_ms: number;
            message?: string;
            outcome: string;
            reason?: string;
            scheduled_at_ms: number;
            through_ms?: number;
        };
        SearchUnitsResponse: {
            total: number;
            units: components["schemas"]["UnitSummary"][];
        };
        SetClusterReplicasRequest: {
            allow_fewer?: boolean | null;
            replicas: number;
        };
        SetLimitRequest: {
            burst?: number | null;
            concurrency?: number | null;
            dry_run?: boolean | null;
            fair?: boolean | null;
            key?: string | null;
            key_per_run?: boolean | null;
            locked?: boolean | null;
            max_delay?: string | null;
            overrides?: {
                [key: string]: components["schemas"]["LimitOverrideInput"];
            } | null;
            queue_timeout?: string | null;
            quiet_period?: string | null;
            rate?: string | null;
            revision?: number | null;
            task?: string | null;
            when_full?: string | null;
            within?: string | null;
            workflow?: string | null;
        };
        SetLimitResponse: {
            limit?: components["schemas"]["Limit"];
            outcome: string;
            warnings: string[];
        };
        SetLogLevelRequest: {
            level?: string | null;
        };
        SetLogLevelResponse: {
            level: string;
        };
        SettleItemsRequest: {
            has_item_ids?: boolean | null;
            item_ids?: string[] | null;
            reason: string;
        };
        SettleItemsResponse: {
            execution_id: string;
            item_ids: string[];
        };
        Shard: {
            applied: components["schemas"]["Count"];
            id: components["schemas"]["Count"];
            lag: components["schemas"]["Count"];
            leader: number | null;
            read_only?: boolean;
            role: "leader" | "follower" | "stopped";
        };
        ShardCheck: {
            events: number;
            executions: number;
            findings: components["schemas"]["Finding"][];
            findings_total: number;
            index: number;
            node: number;
            replicas: components["schemas"]["ReplicaCheck"][];
            rows: number;
            runs: number;
            shard: number;
        };
        ShardReplica: {
            generation: number;
            node: number;
            state: string;
        };
        ShardReplicas: {
            leader?: number;
            replicas: components["schemas"]["ShardReplica"][];
            shard: number;
        };
        SignalByKeyResponse: {
            accepted: boolean;
            duplicate: boolean;
            execution_id?: string;
            expires_at_ms: number;
            state: string;
        };
        SignalWithStartBody: {
            dedup_id?: string | null;
            fairness_key?: string | null;
            input?: unknown;
            payload?: unknown;
            priority?: number | null;
            version?: string | null;
            workflow: string;
        };
        Signalled: {
            accepted: boolean;
            created?: boolean;
            execution_id: components["schemas"]["ExecutionId"];
            run: components["schemas"]["Count"];
            seq: components["schemas"]["Count"];
            signal: string;
            warning?: string;
        };
        Span: number;
        StalledWork: {
            id: string;
            kind: string;
            message: string;
            since_ms: number;
            workflow?: string;
        };
        StartBody: {
            execution_id?: string | null;
            fairness_key?: string | null;
            input?: unknown;
            priority?: number | null;
            start_after_ms?: number | null;
            start_at_ms?: number | null;
            version?: string | null;
            wait_ms?: number | null;
            workflow: string;
        };
        StartErasureRequest: Record<string, never>;
        Started: {
            created: boolean;
            execution_id: components["schemas"]["ExecutionId"];
            run: components["schemas"]["Count"];
            state?: components["schemas"]["State"];
            warning?: string;
        };
        State: {
            also_redriven?: string[];
            attention: components["schemas"]["Count"];
            attributes: {
                [key: string]: unknown;
            };
            cancel_reason?: string;
            compensation?: "none" | "completed" | "failed";
            created_at_ms: components["schemas"]["Time"];
            definition_hash: string;
            error?: components["schemas"]["TaskError"];
            execution_id: components["schemas"]["ExecutionId"];
            finished_at_ms?: components["schemas"]["Time"];
            input?: components["schemas"]["Json"];
            internal_error?: components["schemas"]["ErrorSummary"];
            last_seq: components["schemas"]["Count"];
            omitted?: ("input" | "output")[];
            output?: components["schemas"]["Json"];
            parent?: components["schemas"]["Parent"];
            repeats?: components["schemas"]["RepeatedWork"][];
            replaced_by?: string;
            run: components["schemas"]["Count"];
            schedule_id?: string;
            start_at_ms?: components["schemas"]["Time"];
            status: components["schemas"]["Status"];
            trace_id?: string;
            units: {
                [key: string]: components["schemas"]["Unit"];
            };
            units_omitted?: components["schemas"]["Count"];
            updated_at_ms: components["schemas"]["Time"];
            version: string;
            waiting_for: components["schemas"]["Texts"];
            warnings?: string[];
            workflow: string;
        };
        Status: "RUNNING" | "PAUSED" | "COMPLETED" | "FAILED" | "CANCELLED" | "TIMED_OUT" | "CONTINUED";
        StatusCount: {
            count: number;
            status: string;
        };
        StepCount: {
            executions: number;
            step: string;
            stuck: number;
        };
        StepSummary: {
            counts: components["schemas"]["StatusCount"][];
            finished_at_ms?: number;
            not_started: number;
            repeated: boolean;
            started_at_ms: number;
            step: string;
            unit?: components["schemas"]["UnitSummary"];
        };
        Summary: {
            attention: components["schemas"]["Count"];
            attributes: {
                [key: string]: unknown;
            };
            created_at_ms: components["schemas"]["Time"];
            definition_hash: string;
            error?: components["schemas"]["ErrorSummary"];
            execution_id: components["schemas"]["ExecutionId"];
            finished_at_ms?: components["schemas"]["Time"];
            parent?: components["schemas"]["Parent"];
            problems?: components["schemas"]["Problem"][];
            run: components["schemas"]["Count"];
            schedule_id?: string;
            status: components["schemas"]["Status"];
            updated_at_ms: components["schemas"]["Time"];
            version: string;
            workflow: string;
        };
        Task: {
            attempt: components["schemas"]["Count"];
            contract_version: string;
            deadline_ms?: components["schemas"]["Time"];
            execution_id: components["schemas"]["ExecutionId"];
            heartbeat_timeout_ms?: components["schemas"]["Span"];
            idempotency_key: string;
            input: components["schemas"]["Json"];
            last_heartbeat_details?: components["schemas"]["Json"];
            redelivery: boolean;
            run: components["schemas"]["Count"];
            step_id: string;
            task_name: string;
            timeout_ms?: components["schemas"]["Span"];
            token: string;
            traceparent?: string;
            workflow: string;
            workflow_version: string;
        };
        TaskContract: {
            contract_version: string;
            task_name: string;
        };
        TaskError: {
            code: string;
            details?: components["schemas"]["Json"];
            message: string;
            retryable: boolean;
        };
        TaskHeartbeatRequest: {
            details?: components["schemas"]["Json"];
            token: string;
        };
        TaskHeartbeatResponse: {
            accepted: boolean;
            cancel: boolean;
        };
        TaskMessage: {
            attempt: number;
            contract_version: string;
            deadline_ms?: number;
            execution_id: string;
            heartbeat_timeout_ms?: number;
            idempotency_key: string;
            input?: components["schemas"]["Json"];
            last_heartbeat_details?: components["schemas"]["Json"];
            redelivery: boolean;
            run: number;
            step_id: string;
            task_name: string;
            timeout_ms?: number;
            token: string;
            traceparent?: string;
            workflow: string;
            workflow_version: string;
        };
        Tasks: {
            tasks: components["schemas"]["Task"][];
        };
        Texts: string[];
        Time: number;
        TransferBody: {
            hold_ms?: number | null;
            shard?: number | null;
            to: number;
        };
        Transferred: {
            from: number;
            hold_ms: number;
            shard?: number;
            to: number;
        };
        TriggerScheduleRequest: Record<string, never>;
        TriggerScheduleResponse: {
            execution_id: string;
        };
        Unit: {
            attempt: components["schemas"]["Count"];
            deadline_ms?: components["schemas"]["Time"];
            dispatched_at_ms?: components["schemas"]["Time"];
            error?: components["schemas"]["TaskError"];
            finished_at_ms?: components["schemas"]["Time"];
            idempotency_key?: string;
            output?: components["schemas"]["Json"];
            redelivery: boolean;
            scheduled_at_ms?: components["schemas"]["Time"];
            status: "PENDING" | "SCHEDULED" | "DISPATCHED" | "RETRY_WAIT" | "WAITING" | "RUNNING" | "SUSPENDED" | "SUCCEEDED" | "FAILED" | "SKIPPED" | "CANCELLED";
            wake_at_ms?: components["schemas"]["Time"];
            worker_id?: string;
        };
        UnitMessage: {
            error_details?: components["schemas"]["Json"];
            heartbeat_details?: components["schemas"]["Json"];
            idempotency_key?: string;
            input?: components["schemas"]["Json"];
            omitted: string[];
            output?: components["schemas"]["Json"];
            summary: components["schemas"]["UnitSummary"];
        };
        UnitSummary: {
            attempt: number;
            child_execution_id?: string;
            dispatched_at_ms?: number;
            error?: components["schemas"]["ErrorMessage"];
            finished_at_ms?: number;
            first_seq: number;
            handled: boolean;
            key: string;
            label?: string;
            outcome_unknown: boolean;
            started_at_ms: number;
            status: string;
            step: string;
            task_name?: string;
            wait?: components["schemas"]["Wait"];
            worker_id?: string;
        };
        Units: {
            next_cursor?: string;
            units: {
                [key: string]: components["schemas"]["Unit"];
            };
        };
        UnregisterRequest: {
            worker_session_id: string;
        };
        UnregisterResponse: {
            accepted: boolean;
        };
        UpdateFunctionRequest: {
            build_id?: string | null;
            cursor?: number | null;
            entries?: components["schemas"]["FunctionEntryInput"][] | null;
            free_slots?: number | null;
            has_more_entries?: boolean | null;
            journal_after?: string | null;
            only?: string[] | null;
            request_id?: number | null;
            token: string;
            wait_ms?: number | null;
        };
        UpdateFunctionResponse: {
            applied: number;
            cursor: number;
            ended: boolean;
            error_code?: string;
            error_message?: string;
            has_ready_steps: boolean;
            is_sampled: boolean;
            journal_after?: string;
            request_id: number;
            steps: components["schemas"]["FunctionStep"][];
            tasks: components["schemas"]["TaskMessage"][];
        };
        UpdateScheduleRequest: {
            catch_up_window?: string | null;
            cron?: string | null;
            fairness_key?: string | null;
            input?: components["schemas"]["Json"];
            interval?: string | null;
            jitter?: string | null;
            overlap?: string | null;
            paused?: boolean | null;
            priority?: number | null;
            revision?: number | null;
            timezone?: string | null;
            version?: string | null;
            workflow?: string | null;
        };
        UpdateWebhookRequest: {
            dry_run?: boolean | null;
            revision?: number | null;
            settings?: components["schemas"]["WebhookSettingsInput"];
        };
        Usage: {
            at_least: boolean;
            node_log_bytes?: number;
            node_state_bytes?: number;
            workflows: components["schemas"]["WorkflowUsage"][];
        };
        VerifyBackupRequest: {
            target?: string | null;
        };
        VerifyBackupResponse: {
            bytes: number;
            files: number;
            id: string;
            problems: string[];
            problems_total: number;
            restore_until_ms: number;
        };
        Wait: {
            key?: string;
            limit?: components["schemas"]["LimitWait"];
            message: string;
            reason: string;
            signals: string[];
            unmatched: components["schemas"]["BufferedSignal"][];
            unmatched_count: number;
            until_ms?: number;
        };
        WaitReplyResponse: {
            error_code?: string;
            error_message?: string;
            hint?: string;
            reason?: string;
            reply?: components["schemas"]["Json"];
            run: number;
            seq: number;
            status: string;
        };
        Webhook: {
            created_at_ms: number;
            name: string;
            path: string;
            previous_secret_until_ms?: number;
            revision: number;
            secret?: string;
            settings: components["schemas"]["WebhookSettings"];
            updated_at_ms: number;
            url?: string;
        };
        WebhookDelivery: {
            delivery_id?: string;
            error_code?: string;
            error_message?: string;
            execution_id?: string;
            key?: string;
            outcome: string;
            received_at_ms: number;
        };
        WebhookSettings: {
            dedup_id?: string;
            execution_id?: string;
            fairness_key?: string;
            filter?: string;
            hmac?: components["schemas"]["HmacSettings"];
            key?: string;
            payload?: string;
            priority?: string;
            replay_window_ms?: number;
            scheme?: string;
            signal?: string;
            start_input?: string;
            ttl_ms?: number;
            version?: string;
            workflow: string;
        };
        WebhookSettingsInput: {
            dedup_id?: string | null;
            execution_id?: string | null;
            fairness_key?: string | null;
            filter?: string | null;
            hmac?: components["schemas"]["HmacSettingsInput"];
            key?: string | null;
            payload?: string | null;
            priority?: string | null;
            replay_window_ms?: number | null;
            scheme?: string | null;
            signal?: string | null;
            start_input?: string | null;
            ttl_ms?: number | null;
            version?: string | null;
            workflow?: string | null;
        };
        WithdrawWorkflowRequest: Record<string, never>;
        WithdrawWorkflowResponse: {
            latest?: string;
            name: string;
            version: string;
            withdrawn_at_ms: number;
        };
        WorkerSummary: {
            contracts: components["schemas"]["TaskContract"][];
            drained?: boolean;
            in_flight: components["schemas"]["Count"];
            last_seen_ms: components["schemas"]["Time"];
            online: boolean;
            recent_failures?: components["schemas"]["Count"];
            recent_results?: components["schemas"]["Count"];
            runtime: string;
            sdk?: string;
            sessions: components["schemas"]["Count"];
            slots?: components["schemas"]["Count"];
            worker_id: string;
        };
        Workers: {
            workers: components["schemas"]["WorkerSummary"][];
        };
        WorkflowSummary: {
            definition_hash: string;
            description?: string;
            name: string;
            steps: components["schemas"]["Texts"];
            tasks: components["schemas"]["Texts"];
            version: string;
            withdrawn_at_ms?: components["schemas"]["Time"];
        };
        WorkflowUsage: {
            estimated: boolean;
            executions: number;
            open: number;
            queued_tasks: number;
            stored_bytes: number;
            workflow: string;
        };
        Workflows: {
            next_cursor?: string;
            workflows: components["schemas"]["WorkflowSummary"][];
        };
    };
    responses: never;
    parameters: never;
    requestBodies: never;
    headers: never;
    pathItems: never;
}
export type ActivityInterval = components['schemas']['ActivityInterval'];
export type Annotation = components['schemas']['Annotation'];
export type BackfillScheduleRequest = components['schemas']['BackfillScheduleRequest'];
export type BackfillScheduleResponse = components['schemas']['BackfillScheduleResponse'];
export type BacktestExample = components['schemas']['BacktestExample'];
export type BacktestGroup = components['schemas']['BacktestGroup'];
export type BacktestWorkflowRequest = components['schemas']['BacktestWorkflowRequest'];
export type BacktestWorkflowResponse = components['schemas']['BacktestWorkflowResponse'];
export type Backup = components['schemas']['Backup'];
export type Batch = components['schemas']['Batch'];
export type BatchBody = components['schemas']['BatchBody'];
export type BatchFault = components['schemas']['BatchFault'];
export type BatchFaultMessage = components['schemas']['BatchFaultMessage'];
export type BatchFilter = components['schemas']['BatchFilter'];
export type BatchMessage = components['schemas']['BatchMessage'];
export type BatchPrediction = components['schemas']['BatchPrediction'];
export type BatchStarted = components['schemas']['BatchStarted'];
export type BufferedSignal = components['schemas']['BufferedSignal'];
export type Caller = components['schemas']['Caller'];
export type CancelBody = components['schemas']['CancelBody'];
export type CheckBody = components['schemas']['CheckBody'];
export type CheckMigrationRequest = components['schemas']['CheckMigrationRequest'];
export type CheckMigrationResponse = components['schemas']['CheckMigrationResponse'];
export type CheckReport = components['schemas']['CheckReport'];
export type ChildPin = components['schemas']['ChildPin'];
export type Cluster = components['schemas']['Cluster'];
export type ClusterNode = components['schemas']['ClusterNode'];
export type ClusterPlacement = components['schemas']['ClusterPlacement'];
export type ClusterPlan = components['schemas']['ClusterPlan'];
export type ComparedVersion = components['schemas']['ComparedVersion'];
export type CompleteRequest = components['schemas']['CompleteRequest'];
export type Count = components['schemas']['Count'];
export type CountStepsResponse = components['schemas']['CountStepsResponse'];
export type Counted = components['schemas']['Counted'];
export type CreateBackupRequest = components['schemas']['CreateBackupRequest'];
export type CreateCompletionTokenRequest = components['schemas']['CreateCompletionTokenRequest'];
export type CreateCompletionTokenResponse = components['schemas']['CreateCompletionTokenResponse'];
export type CreateScheduleRequest = components['schemas']['CreateScheduleRequest'];
export type CreateWebhookRequest = components['schemas']['CreateWebhookRequest'];
export type DeferRequest = components['schemas']['DeferRequest'];
export type DeferredResultResponse = components['schemas']['DeferredResultResponse'];
export type DefinitionChange = components['schemas']['DefinitionChange'];
export type DeleteKeyedSignalsResponse = components['schemas']['DeleteKeyedSignalsResponse'];
export type DeleteLimitResponse = components['schemas']['DeleteLimitResponse'];
export type DeleteScheduleResponse = components['schemas']['DeleteScheduleResponse'];
export type DeleteWebhookResponse = components['schemas']['DeleteWebhookResponse'];
export type Deployment = components['schemas']['Deployment'];
export type DiffWorkflowResponse = components['schemas']['DiffWorkflowResponse'];
export type Document = components['schemas']['Document'];
export type DrainWorkerRequest = components['schemas']['DrainWorkerRequest'];
export type DrainWorkerResponse = components['schemas']['DrainWorkerResponse'];
export type Effect = components['schemas']['Effect'];
export type Erasure = components['schemas']['Erasure'];
export type Error = components['schemas']['Error'];
export type ErrorMessage = components['schemas']['ErrorMessage'];
export type ErrorSummary = components['schemas']['ErrorSummary'];
export type EvaluateExpressionRequest = components['schemas']['EvaluateExpressionRequest'];
export type EvaluateExpressionResponse = components['schemas']['EvaluateExpressionResponse'];
export type Event = components['schemas']['Event'];
export type ExecutionChange = components['schemas']['ExecutionChange'];
export type ExecutionCount = components['schemas']['ExecutionCount'];
export type ExecutionFilterInput = components['schemas']['ExecutionFilterInput'];
export type ExecutionId = components['schemas']['ExecutionId'];
export type ExecutionParent = components['schemas']['ExecutionParent'];
export type ExecutionSummary = components['schemas']['ExecutionSummary'];
export type Executions = components['schemas']['Executions'];
export type Explanation = components['schemas']['Explanation'];
export type FailDeferredRequest = components['schemas']['FailDeferredRequest'];
export type FailRequest = components['schemas']['FailRequest'];
export type Finding = components['schemas']['Finding'];
export type FindingGroup = components['schemas']['FindingGroup'];
export type ForecastChange = components['schemas']['ForecastChange'];
export type Founded = components['schemas']['Founded'];
export type FunctionEntryInput = components['schemas']['FunctionEntryInput'];
export type FunctionStep = components['schemas']['FunctionStep'];
export type GetActivityResponse = components['schemas']['GetActivityResponse'];
export type GetEffectsResponse = components['schemas']['GetEffectsResponse'];
export type GetLimitResponse = components['schemas']['GetLimitResponse'];
export type Health = components['schemas']['Health'];
export type HeartbeatRequest = components['schemas']['HeartbeatRequest'];
export type HeartbeatResponse = components['schemas']['HeartbeatResponse'];
export type HeldLeadership = components['schemas']['HeldLeadership'];
export type History = components['schemas']['History'];
export type HmacSettings = components['schemas']['HmacSettings'];
export type HmacSettingsInput = components['schemas']['HmacSettingsInput'];
export type JoinClusterRequest = components['schemas']['JoinClusterRequest'];
export type JoinClusterResponse = components['schemas']['JoinClusterResponse'];
export type Json = components['schemas']['Json'];
export type KeyedSignal = components['schemas']['KeyedSignal'];
export type KeyedWait = components['schemas']['KeyedWait'];
export type LeaveBody = components['schemas']['LeaveBody'];
export type LedgerEffect = components['schemas']['LedgerEffect'];
export type LedgerItem = components['schemas']['LedgerItem'];
export type LedgerSignal = components['schemas']['LedgerSignal'];
export type Limit = components['schemas']['Limit'];
export type LimitBacklog = components['schemas']['LimitBacklog'];
export type LimitKey = components['schemas']['LimitKey'];
export type LimitOverride = components['schemas']['LimitOverride'];
export type LimitOverrideInput = components['schemas']['LimitOverrideInput'];
export type LimitSettings = components['schemas']['LimitSettings'];
export type LimitUsage = components['schemas']['LimitUsage'];
export type LimitWait = components['schemas']['LimitWait'];
export type ListBackupsResponse = components['schemas']['ListBackupsResponse'];
export type ListBatchesResponse = components['schemas']['ListBatchesResponse'];
export type ListKeyedSignalsResponse = components['schemas']['ListKeyedSignalsResponse'];
export type ListLimitsResponse = components['schemas']['ListLimitsResponse'];
export type ListPinsResponse = components['schemas']['ListPinsResponse'];
export type ListProblemsResponse = components['schemas']['ListProblemsResponse'];
export type ListQueuesResponse = components['schemas']['ListQueuesResponse'];
export type ListSchedulesResponse = components['schemas']['ListSchedulesResponse'];
export type ListWebhookDeliveriesResponse = components['schemas']['ListWebhookDeliveriesResponse'];
export type ListWebhooksResponse = components['schemas']['ListWebhooksResponse'];
export type MigrateExecutionRequest = components['schemas']['MigrateExecutionRequest'];
export type MigrateExecutionResponse = components['schemas']['MigrateExecutionResponse'];
export type MigrationFinding = components['schemas']['MigrationFinding'];
export type NoBody = components['schemas']['NoBody'];
export type NodeCondition = components['schemas']['NodeCondition'];
export type NodeErasure = components['schemas']['NodeErasure'];
export type NodePlacement = components['schemas']['NodePlacement'];
export type Parent = components['schemas']['Parent'];
export type PauseScheduleRequest = components['schemas']['PauseScheduleRequest'];
export type PendingWork = components['schemas']['PendingWork'];
export type Permit = components['schemas']['Permit'];
export type PlannedMove = components['schemas']['PlannedMove'];
export type PollRequest = components['schemas']['PollRequest'];
export type PredictedConsent = components['schemas']['PredictedConsent'];
export type PredictedRefusal = components['schemas']['PredictedRefusal'];
export type PreviewCommandRequest = components['schemas']['PreviewCommandRequest'];
export type PreviewCommandResponse = components['schemas']['PreviewCommandResponse'];
export type PreviewScheduleRequest = components['schemas']['PreviewScheduleRequest'];
export type PreviewScheduleResponse = components['schemas']['PreviewScheduleResponse'];
export type Problem = components['schemas']['Problem'];
export type ProblemCause = components['schemas']['ProblemCause'];
export type ProblemGroup = components['schemas']['ProblemGroup'];
export type PruneBackupsRequest = components['schemas']['PruneBackupsRequest'];
export type PruneBackupsResponse = components['schemas']['PruneBackupsResponse'];
export type QueryAnswer = components['schemas']['QueryAnswer'];
export type QueueSummary = components['schemas']['QueueSummary'];
export type RaiseBody = components['schemas']['RaiseBody'];
export type Raised = components['schemas']['Raised'];
export type ReadChangesRequest = components['schemas']['ReadChangesRequest'];
export type ReadChangesResponse = components['schemas']['ReadChangesResponse'];
export type RedriveBody = components['schemas']['RedriveBody'];
export type RegisterRequest = components['schemas']['RegisterRequest'];
export type RegisterResponse = components['schemas']['RegisterResponse'];
export type RegisteredWorkflow = components['schemas']['RegisteredWorkflow'];
export type RegisteredWorkflows = components['schemas']['RegisteredWorkflows'];
export type ReinstateWorkflowRequest = components['schemas']['ReinstateWorkflowRequest'];
export type ReinstateWorkflowResponse = components['schemas']['ReinstateWorkflowResponse'];
export type RepeatedWork = components['schemas']['RepeatedWork'];
export type ReplicaCheck = components['schemas']['ReplicaCheck'];
export type RerunExecutionRequest = components['schemas']['RerunExecutionRequest'];
export type RerunExecutionResponse = components['schemas']['RerunExecutionResponse'];
export type Restore = components['schemas']['Restore'];
export type RestoreClusterRequest = components['schemas']['RestoreClusterRequest'];
export type ResultResponse = components['schemas']['ResultResponse'];
export type ResumeClusterRequest = components['schemas']['ResumeClusterRequest'];
export type ResumeClusterResponse = components['schemas']['ResumeClusterResponse'];
export type ResumeScheduleRequest = components['schemas']['ResumeScheduleRequest'];
export type RetainExecutionRequest = components['schemas']['RetainExecutionRequest'];
export type RetainExecutionResponse = components['schemas']['RetainExecutionResponse'];
export type RootCause = components['schemas']['RootCause'];
export type RotateWebhookSecretRequest = components['schemas']['RotateWebhookSecretRequest'];
export type Run = components['schemas']['Run'];
export type RunLedger = components['schemas']['RunLedger'];
export type Runs = components['schemas']['Runs'];
export type Schedule = components['schemas']['Schedule'];
export type ScheduleBacklog = components['schemas']['ScheduleBacklog'];
export type ScheduleOccurrence = components['schemas']['ScheduleOccurrence'];
export type SearchUnitsResponse = components['schemas']['SearchUnitsResponse'];
export type SetClusterReplicasRequest = components['schemas']['SetClusterReplicasRequest'];
export type SetLimitRequest = components['schemas']['SetLimitRequest'];
export type SetLimitResponse = components['schemas']['SetLimitResponse'];
export type SetLogLevelRequest = components['schemas']['SetLogLevelRequest'];
export type SetLogLevelResponse = components['schemas']['SetLogLevelResponse'];
export type SettleItemsRequest = components['schemas']['SettleItemsRequest'];
export type SettleItemsResponse = components['schemas']['SettleItemsResponse'];
export type Shard = components['schemas']['Shard'];
export type ShardCheck = components['schemas']['ShardCheck'];
export type ShardReplica = components['schemas']['ShardReplica'];
export type ShardReplicas = components['schemas']['ShardReplicas'];
export type SignalByKeyResponse = components['schemas']['SignalByKeyResponse'];
export type SignalWithStartBody = components['schemas']['SignalWithStartBody'];
export type Signalled = components['schemas']['Signalled'];
export type Span = components['schemas']['Span'];
export type StalledWork = components['schemas']['StalledWork'];
export type StartBody = components['schemas']['StartBody'];
export type StartErasureRequest = components['schemas']['StartErasureRequest'];
export type Started = components['schemas']['Started'];
export type State = components['schemas']['State'];
export type Status = components['schemas']['Status'];
export type StatusCount = components['schemas']['StatusCount'];
export type StepCount = components['schemas']['StepCount'];
export type StepSummary = components['schemas']['StepSummary'];
export type Summary = components['schemas']['Summary'];
export type Task = components['schemas']['Task'];
export type TaskContract = components['schemas']['TaskContract'];
export type TaskError = components['schemas']['TaskError'];
export type TaskHeartbeatRequest = components['schemas']['TaskHeartbeatRequest'];
export type TaskHeartbeatResponse = components['schemas']['TaskHeartbeatResponse'];
export type TaskMessage = components['schemas']['TaskMessage'];
export type Tasks = components['schemas']['Tasks'];
export type Texts = components['schemas']['Texts'];
export type Time = components['schemas']['Time'];
export type TransferBody = components['schemas']['TransferBody'];
export type Transferred = components['schemas']['Transferred'];
export type TriggerScheduleRequest = components['schemas']['TriggerScheduleRequest'];
export type TriggerScheduleResponse = components['schemas']['TriggerScheduleResponse'];
export type Unit = components['schemas']['Unit'];
export type UnitMessage = components['schemas']['UnitMessage'];
export type UnitSummary = components['schemas']['UnitSummary'];
export type Units = components['schemas']['Units'];
export type UnregisterRequest = components['schemas']['UnregisterRequest'];
export type UnregisterResponse = components['schemas']['UnregisterResponse'];
export type UpdateFunctionRequest = components['schemas']['UpdateFunctionRequest'];
export type UpdateFunctionResponse = components['schemas']['UpdateFunctionResponse'];
export type UpdateScheduleRequest = components['schemas']['UpdateScheduleRequest'];
export type UpdateWebhookRequest = components['schemas']['UpdateWebhookRequest'];
export type Usage = components['schemas']['Usage'];
export type VerifyBackupRequest = components['schemas']['VerifyBackupRequest'];
export type VerifyBackupResponse = components['schemas']['VerifyBackupResponse'];
export type Wait = components['schemas']['Wait'];
export type WaitReplyResponse = components['schemas']['WaitReplyResponse'];
export type Webhook = components['schemas']['Webhook'];
export type WebhookDelivery = components['schemas']['WebhookDelivery'];
export type WebhookSettings = components['schemas']['WebhookSettings'];
export type WebhookSettingsInput = components['schemas']['WebhookSettingsInput'];
export type WithdrawWorkflowRequest = components['schemas']['WithdrawWorkflowRequest'];
export type WithdrawWorkflowResponse = components['schemas']['WithdrawWorkflowResponse'];
export type WorkerSummary = components['schemas']['WorkerSummary'];
export type Workers = components['schemas']['Workers'];
export type WorkflowSummary = components['schemas']['WorkflowSummary'];
export type WorkflowUsage = components['schemas']['WorkflowUsage'];
export type Workflows = components['schemas']['Workflows'];
export type $defs = Record<string, never>;
export type operations = Record<string, never>;
