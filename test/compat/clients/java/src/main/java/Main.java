import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KeyValue;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.DeleteOption;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.CloseableClient;
import io.etcd.jetcd.support.Observers;
import io.etcd.jetcd.watch.WatchEvent;
import io.etcd.jetcd.watch.WatchResponse;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;

/** Calls a server with jetcd and prints what it returns. */
public class Main {
  private static final int WATCHES = 200;
  private static final String USER = System.getenv("LOGIN_USER");
  private static final String PASSWORD = System.getenv("LOGIN_PASSWORD");

  public static void main(String[] args) throws Exception {
    if (args.length != 1) throw new IllegalArgumentException("usage: Main ENDPOINT");
    try (Client client = connect(args[0], USER, PASSWORD)) {
      readAndWrite(client);
      transact(client);
      watch(client);
      keepAlive(client);
      cancelWatches(client);
      fail(client);
      if (USER != null) logIn(client, args[0]);
    }
  }

  private static Client connect(String endpoint, String user, String password) {
    var builder = Client.builder().endpoints(endpoint);
    if (user != null) builder.user(bytes(user)).password(bytes(password));
    return builder.build();
  }

  /** Tries a forbidden key and a wrong password, and continues after its token became invalid. */
  private static void logIn(Client client, String endpoint) throws Exception {
    System.out.println("forbidden key " + tryRead(client, "other"));
    try (Client wrong = connect(endpoint, USER, "wrong")) {
      System.out.println("wrong password " + tryRead(wrong, "java/a"));
    }
    try (Client root = connect(endpoint, "root", System.getenv("ROOT_PASSWORD"))) {
      root.getAuthClient().userChangePassword(bytes(USER), bytes(PASSWORD)).get();
    }
    System.out.println("old token " + tryRead(client, "java/a"));
  }

  private static String tryRead(Client client, String key) throws InterruptedException {
    try {
      client.getKVClient().get(bytes(key)).get();
      return "ok";
    } catch (ExecutionException error) {
      Throwable cause = error;
      while (cause.getCause() != null) cause = cause.getCause();
      return cause.getMessage();
    }
  }

  private static ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
  }

  private static void readAndWrite(Client client) throws Exception {
    var put = client.getKVClient().put(bytes("java/a"), bytes("1")).get();
    System.out.println("put " + put.getHeader().getRevision());
    client.getKVClient().put(bytes("java/b"), bytes("2")).get();
    var prefix = GetOption.builder().isPrefix(true).build();
    for (KeyValue kv : client.getKVClient().get(bytes("java/"), prefix).get().getKvs())
      System.out.printf(
          "get %s %s %d %d %d%n",
          kv.getKey(), kv.getValue(), kv.getVersion(), kv.getCreateRevision(), kv.getModRevision());
  }

  private static void transact(Client client) throws Exception {
    ByteSequence a = bytes("java/a");
    for (String expected : List.of("1", "other")) {
      var response =
          client
              .getKVClient()
              .txn()
              .If(new Cmp(a, Cmp.Op.EQUAL, CmpTarget.value(bytes(expected))))
              .Then(Op.put(a, bytes("3"), PutOption.DEFAULT), Op.get(a, GetOption.DEFAULT))
              .Else(Op.get(bytes("java/b"), GetOption.DEFAULT))
              .commit()
              .get();
      var value = response.getGetResponses().getFirst().getKvs().getFirst().getValue();
      System.out.println("transaction " + response.isSucceeded() + " " + value);
    }
  }

  private static void watch(Client client) throws Exception {
    BlockingQueue<WatchResponse> responses = new LinkedBlockingQueue<>();
    var options =
        WatchOption.builder().isPrefix(true).withPrevKV(true).withCreateNotify(true).build();
    try (Watch.Watcher _ =
        client.getWatchClient().watch(bytes("java/w"), options, responses::add)) {
      System.out.println("watch created " + responses.take().isCreatedNotify());
      client.getKVClient().put(bytes("java/w"), bytes("1")).get();
      client.getKVClient().delete(bytes("java/w"), DeleteOption.DEFAULT).get();
      for (int count = 0; count < 2; ) {
        for (WatchEvent event : responses.take().getEvents()) {
          KeyValue kv = event.getKeyValue();
          System.out.printf(
              "event %s %s %s %s %d%n",
              event.getEventType(),
              kv.getKey(),
              kv.getValue(),
              event.getPrevKV().getValue(),
              kv.getModRevision());
          count++;
        }
      }
    }
  }

  private static void keepAlive(Client client) throws Exception {
    long lease = client.getLeaseClient().grant(60).get().getID();
    var withLease = PutOption.builder().withLeaseId(lease).build();
    client.getKVClient().put(bytes("java/l"), bytes("1"), withLease).get();
    BlockingQueue<Long> ttls = new LinkedBlockingQueue<>();
    try (CloseableClient _ =
        client
            .getLeaseClient()
            .keepAlive(lease, Observers.observer(response -> ttls.add(response.getTTL())))) {
      System.out.println("keep-alive " + ttls.take());
    }
    System.out.println(
        "keep-alive once " + client.getLeaseClient().keepAliveOnce(lease).get().getTTL());
    client.getLeaseClient().revoke(lease).get();
    long count = client.getKVClient().get(bytes("java/l")).get().getCount();
    System.out.println("keys after revoke " + count);
  }

  /** Opens a stream for each watch, and cancels all of them. */
  private static void cancelWatches(Client client) throws Exception {
    CountDownLatch created = new CountDownLatch(WATCHES);
    var options = WatchOption.builder().isPrefix(true).withCreateNotify(true).build();
    List<Watch.Watcher> watchers = new ArrayList<>();
    for (int i = 0; i < WATCHES; i++)
      watchers.add(
          client
              .getWatchClient()
              .watch(bytes("java/"), options, (WatchResponse _) -> created.countDown()));
    created.await();
    watchers.forEach(Watch.Watcher::close);
    var value = client.getKVClient().get(bytes("java/a")).get().getKvs().getFirst().getValue();
    System.out.println("canceled watches " + watchers.size() + " " + value);
  }

  private static void fail(Client client) throws Exception {
    var unknownLease = PutOption.builder().withLeaseId(12345).build();
    try {
      client.getKVClient().put(bytes("java/a"), bytes("1"), unknownLease).get();
    } catch (ExecutionException error) {
      System.out.println("error " + error.getCause().getMessage());
    }
  }
}
