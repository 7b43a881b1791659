/*
 * FlinkJob.java
 *    Runs a Flink SQL script for bench/peers, on a cluster inside this process.
 *
 * Usage: java -cp 'FLINK_HOME/lib/*' FlinkJob.java SCRIPT RULE INPUT...
 *
 * The script runs once for each input file, with ${input}, ${output} and ${rule} replaced.  The
 * output is the directory INPUT.out.  The seconds that each run took are printed on a line each.
 */

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.TableEnvironment;

public class FlinkJob {
    private static final String LOOPBACK = "127.0.0.1";

    /* One task slot, like risk_alert's one worker.  State is on the heap, without checkpoints. */
    private static final Map<String, String> SETTINGS = Map.of(
        "execution.runtime-mode", "streaming",
        "parallelism.default", "1",
        "pipeline.object-reuse", "true",
        "state.backend.type", "hashmap",
        "jobmanager.bind-host", LOOPBACK,
        "taskmanager.bind-host", LOOPBACK,
        "taskmanager.host", LOOPBACK,
        "rest.address", LOOPBACK,
        "rest.bind-address", LOOPBACK,
        "rest.bind-port", "0");

    public static void main(String[] args) throws Exception {
        String script = Files.readString(Path.of(args[0])).replace("${rule}", args[1]);

        for (int i = 2; i < args.length; i++) {
            String input = Path.of(args[i]).toAbsolutePath().toString().replace("'", "''");
            long began = System.nanoTime();

            run(script.replace("${input}", input).replace("${output}", input + ".out"));
            System.out.println((System.nanoTime() - began) / 1e9);
        }
    }

    /* Executes the statements, each of which ends a line with a semicolon, and waits for them. */
    private static void run(String script) throws Exception {
        TableEnvironment tables = TableEnvironment.create(Configuration.fromMap(SETTINGS));

        for (String statement : script.split(";\n")) {
            tables.executeSql(statement).await();
        }
    }
}
