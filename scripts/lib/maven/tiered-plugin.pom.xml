<!-- Aiven's plugin for Kafka's tiered storage, and the S3 client that ../S3Storage.java needs. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>gracchus</groupId>
  <artifactId>tiered-plugin</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>io.aiven</groupId><artifactId>tiered-storage-for-apache-kafka-core</artifactId><version>1.0.0</version></dependency>
    <dependency>
      <groupId>software.amazon.awssdk</groupId><artifactId>s3</artifactId><version>2.29.52</version>
      <exclusions>
        <exclusion><groupId>software.amazon.awssdk</groupId><artifactId>netty-nio-client</artifactId></exclusion>
        <!-- The plugin logs through Kafka's copy. -->
        <exclusion><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId></exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
