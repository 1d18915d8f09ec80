<!-- @component Stands for a payload that the caller may not see. -->
<script lang="ts"></script>

<p class="muted">Hidden: you may not see payloads.</p>
