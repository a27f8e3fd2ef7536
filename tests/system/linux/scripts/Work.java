// Java: the compiler, threads, garbage collection, a caught null pointer, sockets and a child process.
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.stream.IntStream;

public class Work {
    static void check(boolean good) {
        if (!good) throw new AssertionError();
    }

    static int length(int[] array) {
        try {
            return array.length;
        } catch (NullPointerException e) {
            return 0;
        }
    }

    public static void main(String[] arguments) throws Exception {
        check(IntStream.range(0, 100000).parallel().map(n -> length(n % 1000 == 0 ? null : new int[500])).sum() == 49950000);
        System.gc();
        try (ServerSocket server = new ServerSocket(0);
             Socket client = new Socket(InetAddress.getLoopbackAddress(), server.getLocalPort())) {
            client.getOutputStream().write(42);
            check(server.accept().getInputStream().read() == 42);
        }
        String cpus = new String(new ProcessBuilder("nproc").start().getInputStream().readAllBytes()).trim();
        check(Integer.parseInt(cpus) == Runtime.getRuntime().availableProcessors());
        System.out.println("all done");
    }
}
