<?xml version="1.0" encoding="UTF-8"?>
<!-- The libraries of Client.java. The suite sets client.version. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>interop</groupId>
  <artifactId>orbitz</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>com.orbitz.consul</groupId>
      <artifactId>consul-client</artifactId>
      <version>${client.version}</version>
    </dependency>
  </dependencies>
</project>
