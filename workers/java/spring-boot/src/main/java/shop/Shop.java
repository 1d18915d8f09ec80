package shop;

import java.time.Instant;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import orbit.sdk.Client;
import orbit.sdk.RunningWorker;
import orbit.sdk.StartOptions;
import orbit.sdk.Worker;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** A service that starts workflows and runs their tasks. Spring closes the client and the worker at shutdown. */
@SpringBootApplication
public class Shop {
    private static final Logger LOG = LoggerFactory.getLogger(Shop.class);

    record Charge(long cents) {}

    record Receipt(long cents, Instant at) {}

    /** Runs until SIGTERM. */
    public static void main(String[] args) {
        SpringApplication.run(Shop.class, args);
    }

    @Bean
    Client client(@Value("${orbit.address:127.0.0.1:7401}") String address) throws InterruptedException {
        Client client = Client.at(address);
        client.deploy("""
                name: payment
                version: 1.0.0
                tasks: {payments.charge: {version: 1.0.0}}
                steps: [{id: charge, task: payments.charge, input: {cents: "${input.cents}"}}]
                result: "${steps.charge.output}"
                """);
        return client;
    }

    /** Take the beans that handlers use as parameters here, so that Spring closes them after the worker. */
    @Bean
    RunningWorker worker(@Value("${orbit.address:127.0.0.1:7401}") String address) {
        return Worker.at(address)
                .task("payments.charge", "1.0.0", Charge.class, (charge, ctx) -> {
                    LOG.info("charging {}", charge.cents());
                    var slowGateway = CompletableFuture.delayedExecutor(1, TimeUnit.SECONDS);
                    return CompletableFuture.supplyAsync(() -> new Receipt(charge.cents(), Instant.now()), slowGateway);
                })
                .start();
    }

    @RestController
    static class Orders {
        private final Client client;

        Orders(Client client) {
            this.client = client;
        }

        @PostMapping("/orders/{id}")
        boolean place(@PathVariable String id, @RequestParam long cents) throws InterruptedException {
            return client.start("payment", new Charge(cents), new StartOptions().id(id))
                    .created();
        }
    }
}
