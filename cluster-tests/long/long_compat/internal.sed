# Adapts released tests to changes of internal items and of their own dependencies. Never add a line for a public item.
s/ExecutionStream<World>/ExecutionStream/g
/diff_definitions(/s/)\[0\]/, usize::MAX).changes[0]/
s/\(let listed = client.list_workflows(pb::ListWorkflowsRequest\) {}/\1::default()/
s/\(client.list_queues(ListQueuesRequest\) {}/\1::default()/
s/\(use rand::{\?\)Rng\b/\1RngExt/
s/at_next_run: false, drop_compensations: false }/..MigrationTarget::default() }/
