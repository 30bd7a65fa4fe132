import java.io.IOException;
import java.net.Socket;

/** Connects to port 8080 of a name 20 times a second. */
public class Client {
  public static void main(String[] args) throws InterruptedException {
    for (; ; Thread.sleep(50)) {
      try (Socket s = new Socket(args[0], 8080)) {
        s.getOutputStream().write(("GET / HTTP/1.0\r\nHost: " + args[0] + "\r\n\r\n").getBytes());
      } catch (IOException e) {
        System.err.println(e);
      }
    }
  }
}
