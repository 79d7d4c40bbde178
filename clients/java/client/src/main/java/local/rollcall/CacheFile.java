package local.rollcall;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import com.google.common.hash.Hashing;
import com.google.gson.Gson;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The format that all libraries share: a line with a checksum, and [key, entry] pairs as JSON. */
record CacheFile(Path path) {
  static final Gson JSON = new Gson();
  private static final String MAGIC = "rollcall-cache ";
  private static final int MAX_BYTES = 4 << 20;

  /** By then, addresses may belong to other services. */
  private static final long MAX_AGE_MS = Duration.ofDays(7).toMillis();

  record Entry(long confirmedAtMs, JsonElement value) {}

  Map<String, Entry> read() throws IOException {
    Map<String, Entry> entries = new HashMap<>();
    String[] lines = readStart(MAX_BYTES).strip().split("\n", 2);
    if (lines[0].isEmpty()) {
      return entries;
    }
    // The file decides where requests go.
    if (isPosix() && isWritableByOthers()) {
      throw new IOException("another user can write to it");
    }
    if (lines.length < 2 || !lines[0].equals(headerOf(lines[1]))) {
      throw new IOException("it is corrupt or has an unknown format");
    }
    for (JsonArray pair : JSON.fromJson(lines[1], JsonArray[].class)) {
      var fields = pair.get(1).getAsJsonObject();
      Entry entry = new Entry(fields.get("confirmedAtMs").getAsLong(), fields.get("value"));
      long ageMs = System.currentTimeMillis() - entry.confirmedAtMs;
      if (ageMs > -60_000 && ageMs < MAX_AGE_MS) {
        entries.put(pair.get(0).getAsString(), entry);
      }
    }
    return entries;
  }

  /** Replaces the file with the newest entries that fit. */
  void write(Map<String, Entry> entries) throws IOException {
    if (!MAGIC.startsWith(readStart(MAGIC.length()))) {
      throw new IOException("it has other content, and is left unchanged: choose another path");
    }
    List<String> keys = new ArrayList<>(entries.keySet());
    keys.sort(Comparator.comparingLong(key -> -entries.get(key).confirmedAtMs));
    Gson json = JSON.newBuilder().serializeNulls().create();
    List<String> pairs = new ArrayList<>();
    int freeBytes = MAX_BYTES - 128;
    for (String key : keys) {
      String pair = json.toJson(List.of(key, entries.get(key)));
      int sizeBytes = pair.getBytes(UTF_8).length + 1;
      if (sizeBytes <= freeBytes) {
        pairs.add(pair);
        freeBytes -= sizeBytes;
      }
    }
    String text = "[" + String.join(",", pairs) + "]";
    replace(headerOf(text) + "\n" + text + "\n");
    if (pairs.size() < keys.size()) {
      throw new IOException("some services do not fit into its limit of " + MAX_BYTES + " bytes");
    }
  }

  private void replace(String content) throws IOException {
    Path directory = path.getParent();
    if (!isPosix()) {
      Files.createDirectories(directory);
    } else if (!Files.isDirectory(directory)) {
      var mode = PosixFilePermissions.fromString("rwx------");
      Files.createDirectories(directory, PosixFilePermissions.asFileAttribute(mode));
    }
    Path temporary = Files.createTempFile(directory, path.getFileName() + ".", ".tmp");
    try {
      Files.writeString(temporary, content, StandardOpenOption.WRITE, StandardOpenOption.SYNC);
      Files.move(temporary, path, StandardCopyOption.ATOMIC_MOVE);
    } finally {
      Files.deleteIfExists(temporary);
    }
  }

  private String readStart(int limitBytes) throws IOException {
    if (Files.notExists(path, NOFOLLOW_LINKS)) {
      return "";
    }
    if (!Files.isRegularFile(path, NOFOLLOW_LINKS)) {
      throw new IOException("it is not a regular file: choose another path");
    }
    try (InputStream input = Files.newInputStream(path, NOFOLLOW_LINKS)) {
      return new String(input.readNBytes(limitBytes), UTF_8);
    }
  }

  private boolean isPosix() {
    return path.getFileSystem().supportedFileAttributeViews().contains("posix");
  }

  private boolean isWritableByOthers() throws IOException {
    var file = Files.readAttributes(path, PosixFileAttributes.class, NOFOLLOW_LINKS);
    // The user of a container may have no name.
    Path self = Path.of("/proc/self");
    String user =
        Files.exists(self) ? Files.getOwner(self).getName() : System.getProperty("user.name");
    return !List.of(user, "root").contains(file.owner().getName())
        || file.permissions().contains(PosixFilePermission.OTHERS_WRITE);
  }

  private static String headerOf(String pairs) {
    return MAGIC + "1 " + Hashing.sha256().hashString(pairs, UTF_8);
  }
}
