<!-- @component Guidance for a node that has neither created nor joined a cluster. -->
<script lang="ts">
  import Card from "../components/Card.svelte";
  import Command from "../components/Command.svelte";
  import { orbit } from "../lib/cli";
  import { session } from "../lib/session.svelte";
</script>

<Card title="This node has no cluster yet">
  <div class="card-body stack">
    <p>To create a new cluster, run this once, for one node only:</p>
    <Command text="{orbit()} init" />
    <p>
      To join an existing cluster, give the peer address of one of its nodes. This happens automatically if <code>
        cluster.seeds
      </code> is set.
    </p>
    <Command text="{orbit()} join --seed HOST:7402" />
    {#if session.config.authentication}<p>
        Both need an admin credential, such as a token in <code>ORBIT_TOKEN</code>.
      </p>{/if}
  </div>
  <p class="card-footer muted" role="status">This page continues as soon as the node is ready.</p>
</Card>
