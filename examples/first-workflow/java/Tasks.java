package app;

import orbit.sdk.Context;
import orbit.sdk.Failure;
import orbit.sdk.Worker;

/** The tasks of the workflow {@code signup}. */
public final class Tasks {
    record User(String email) {}

    record Account(String id) {}

    record Mail(String to, String account) {}

    private Tasks() {}

    static Account createAccount(User user, Context ctx) {
        // A task can arrive twice. Give the key to your database or service, so that it can ignore the repeat.
        System.out.println("creating an account for " + user.email() + " with the key " + ctx.idempotencyKey());
        return new Account("user:" + user.email());
    }

    static Void deleteAccount(User user, Context ctx) {
        System.out.println("deleting the account of " + user.email());
        return null;
    }

    static Void sendMail(Mail mail, Context ctx) {
        if (!mail.to().contains("@")) {
            throw new Failure("BAD_ADDRESS", mail.to() + " is not an email address").retryable(false);
        }
        System.out.println("asking " + mail.to() + " to confirm");
        return null;
    }

    static Worker worker(String addresses) {
        return Worker.at(addresses.split(","))
                .task("accounts.create", "1.0.0", User.class, Tasks::createAccount)
                .task("accounts.delete", "1.0.0", User.class, Tasks::deleteAccount)
                .task("mail.send", "1.0.0", Mail.class, Tasks::sendMail);
    }

    /** Runs the worker until it is stopped. */
    public static void main(String[] args) {
        worker(System.getenv().getOrDefault("ORBIT_ADDRESSES", "127.0.0.1:7401"))
                .run();
    }
}
