# Adapts released tests to changes of internal items. Never add a line for a public item.
s/ExecutionStream<World>/ExecutionStream/g
/diff_definitions(/s/)\[0\]/, usize::MAX).changes[0]/
s/\(let listed = client.list_workflows(pb::ListWorkflowsRequest\) {}/\1::default()/
s/at_next_run: false, drop_compensations: false }/..MigrationTarget::default() }/
