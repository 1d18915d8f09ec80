// Follows the execution whose id is in the URL's fragment. Model output is untrusted, so it is only ever set as text.

const port = Number(new URLSearchParams(location.search).get("api_port") ?? 7400);
const executions = `http://${location.hostname}:${port}/v1/executions`;
const execution = `${executions}/${encodeURIComponent(location.hash.slice(1))}`;
const element = (id) => document.getElementById(id);
const lines = new Map();

async function request(url, body) {
  const post = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(url, body && post);
  const result = await response.json();
  if (!response.ok) throw new Error(result.error.message);
  return result;
}

function showError({ message }) {
  element("error").textContent = message;
}

/** Sets the transcript's line for a unit, such as `turn#2.model`. */
function showLine(unit, className, textContent) {
  if (!lines.has(unit)) lines.set(unit, element("transcript").appendChild(document.createElement("p")));
  Object.assign(lines.get(unit), { className, textContent });
}

/** Builds the transcript. After a lost connection, `EventSource` resumes by itself. */
function followStream() {
  const stream = new EventSource(`${execution}/stream`);
  const on = (kind, handle) => stream.addEventListener(kind, ({ data }) => handle(JSON.parse(data)));
  on("heartbeat", ({ unit, details }) => showLine(unit, "model", `${details.text} …`));
  on("event", ({ event: { type, step, output } }) => {
    if (type !== "StepSucceeded") return;
    if (step.endsWith(".model")) showLine(step, "model", output.text);
    if (output?.role === "tool") showLine(step, "tool", `${output.call}: ${output.text}`);
  });
  on("end", ({ status }) => {
    stream.close();
    showLine("end", "", `Status: ${status}`);
  });
}

function approvalRow(call) {
  const row = element("approval").content.cloneNode(true);
  row.querySelector("code").textContent = `${call.tool}(${JSON.stringify(call.arguments)})`;
  const url = `${execution}/signals/verdict?dedup_id=${encodeURIComponent(call.id)}`;
  for (const button of row.querySelectorAll("button")) {
    button.onclick = () => request(url, { call: call.id, approved: button.value === "yes" }).catch(showError);
  }
  return row;
}

/** Shows the query's value. Each request waits until the value differs from the previous one. */
async function followProgress() {
  let last = { digest: "", finished: false };
  while (!last.finished) {
    try {
      const previous = last.digest;
      last = await request(`${execution}/queries/progress?wait_ms=60000&changed_from=${previous}`);
      element("error").textContent = "";
      if (last.digest === previous) continue;
      const { turn, calls, calls_done, awaiting_approval } = last.value;
      element("progress").textContent = `Turn ${turn}` + (calls ? `: ${calls_done} of ${calls} tool calls done` : "");
      element("approvals").replaceChildren(...awaiting_approval.map(approvalRow));
    } catch (error) {
      showError(error);
      last.digest = "";
      await new Promise((resolve) => setTimeout(resolve, 3000));
    }
  }
}

element("ask").onsubmit = (event) => {
  event.preventDefault();
  const start = { workflow: "agent", input: { prompt: element("prompt").value } };
  request(executions, start).then(({ execution_id }) => (location.hash = execution_id), showError);
};
window.onhashchange = () => location.reload();
if (location.hash) {
  followStream();
  followProgress();
}
