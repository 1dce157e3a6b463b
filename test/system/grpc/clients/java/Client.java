// A gRPC client that is driven over standard input. ../../libraries.ts describes the lines.
import io.grpc.*;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.io.*;
import java.util.*;
import java.util.concurrent.*;

public class Client {
  static final MethodDescriptor.Marshaller<String> TEXT = new MethodDescriptor.Marshaller<>() {
    public InputStream stream(String text) {
      return new ByteArrayInputStream(text.getBytes());
    }

    public String parse(InputStream stream) {
      try {
        return new String(stream.readAllBytes());
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    }
  };

  public static void main(String[] arguments) throws Exception {
    var channels = new HashMap<String, Channel>();
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null; ) {
      var words = line.split("\t", -1);
      var metadata = new Metadata();
      for (int at = 3; at < words.length; at += 2)
        metadata.put(Metadata.Key.of(words[at], Metadata.ASCII_STRING_MARSHALLER), words[at + 1]);
      var channel = ClientInterceptors.intercept(
          channels.computeIfAbsent(words[0], target -> Grpc.newChannelBuilder(target, InsecureChannelCredentials.create()).build()),
          MetadataUtils.newAttachHeadersInterceptor(metadata));
      var method = MethodDescriptor.newBuilder(TEXT, TEXT)
          .setType(MethodDescriptor.MethodType.UNARY).setFullMethodName(words[1].substring(1)).build();
      var calls = new ArrayList<Future<String>>();
      for (int count = Integer.parseInt(words[2]); count > 0; count--)
        calls.add(ClientCalls.futureUnaryCall(channel.newCall(method, CallOptions.DEFAULT.withDeadlineAfter(30, TimeUnit.SECONDS)), ""));
      var outcomes = new StringJoiner("\t");
      for (var call : calls) {
        try {
          outcomes.add(call.get());
        } catch (ExecutionException error) {
          var status = Status.fromThrowable(error);
          outcomes.add("!" + status.getCode().value() + " " + String.valueOf(status.getDescription()).replaceAll("\\s", " "));
        }
      }
      System.out.println(outcomes);
    }
    System.exit(0);
  }
}
