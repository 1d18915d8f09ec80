import com.fasterxml.jackson.core.type.TypeReference;
import java.io.File;
import java.util.List;
import java.util.Map;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.DefaultApi;
import org.openapitools.client.model.CompleteRequest;
import org.openapitools.client.model.PollRequest;
import org.openapitools.client.model.RedriveBody;
import org.openapitools.client.model.RegisterRequest;
import org.openapitools.client.model.StartBody;
import org.openapitools.client.model.Status;
import org.openapitools.client.model.TaskContract;

/** The scenario of tests/scenario.py, with a client from openapi-generator. Run it with assertions enabled. */
public final class Scenario {
  public static void main(String[] args) throws Exception {
    var client = new ApiClient();
    client.updateBaseUri(args[0]);
    client.setRequestInterceptor(request -> request.header("authorization", "Bearer " + args[1]));
    var api = new DefaultApi(client);

    Map<String, Object> document = client.getObjectMapper().readValue(new File(args[2]), new TypeReference<>() {});
    assert api.deploy("list", document).getWorkflows().get(0).getCreated();
    for (var who : List.of("ann", "bob")) {
      var body = new StartBody().workflow("greet").executionId(who).input(Map.of("who", who)).version(null);
      assert api.start(body, null, null).getCreated();
    }
    assert api.signal("ann", "go", null, Map.of("word", "hello")).getAccepted();
    assert api.query("ann", "who", null, null).getValue().equals("ann");

    var contract = new TaskContract().taskName("greet").contractVersion("1.0.0");
    var session = api.register(new RegisterRequest().workerId("w").runtime("java").addContractsItem(contract));
    var poll = new PollRequest().workerSessionId(session.getWorkerSessionId()).maxTasks(1L);
    var task = api.poll(poll).getTasks().get(0);
    var input = (Map<?, ?>) task.getInput();
    var output = Map.of("text", input.get("word") + " " + input.get("who"));
    assert api.complete(new CompleteRequest().token(task.getToken()).output(output)).getAccepted();
    assert api.poll(poll.waitMs(0L)) == null;
    var state = api.wait("ann", null, null);
    assert state.getOutput().equals(output) && state.getCreatedAtMs() > 1L << 32;

    var listed = api.callList(
        Status.RUNNING, null, null, null, null, null, List.of("who:bob"), null, null, null, null, null, null, null,
        null, null, null, null, null, null, null, null, null, null);
    assert listed.getExecutions().size() == 1;
    api.cancel(listed.getExecutions().get(0).getExecutionId(), null);
    assert api.wait("bob", null, null).getStatus() == Status.CANCELLED;
    try {
      // An unset list must not arrive as `steps: []`, which is a 400.
      api.redrive("nobody", new RedriveBody());
      throw new AssertionError("no error");
    } catch (ApiException error) {
      assert error.getCode() == 404 : error;
    }
  }
}
