package io.aiven.kafka.tieredstorage.storage.s3;

import io.aiven.kafka.tieredstorage.storage.BytesRange;
import io.aiven.kafka.tieredstorage.storage.KeyNotFoundException;
import io.aiven.kafka.tieredstorage.storage.ObjectKey;
import io.aiven.kafka.tieredstorage.storage.StorageBackend;
import io.aiven.kafka.tieredstorage.storage.StorageBackendException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.util.ArrayList;
import java.util.Map;
import java.util.Objects;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.CompletedPart;
import software.amazon.awssdk.services.s3.model.NoSuchKeyException;

/**
 * Carries the objects of Aiven's plugin to S3, for tests and benchmarks. Maven Central has the plugin's core, which
 * makes all objects, but not its S3 backend. This class has the name of that backend, so that Kafka and Gracchus can
 * use the same server.properties. Like that backend, it uses AWS's SDK. It needs an endpoint and static keys.
 */
public final class S3Storage implements StorageBackend {
    private S3Client client;
    private String bucket;
    private ThreadLocal<byte[]> buffers;

    @Override
    public void configure(Map<String, ?> settings) {
        bucket = required(settings, "s3.bucket.name");
        int partBytes = Integer.parseInt(Objects.toString(settings.get("s3.multipart.upload.part.size"), "26214400"));
        buffers = ThreadLocal.withInitial(() -> new byte[partBytes]);
        var keys = AwsBasicCredentials.create(required(settings, "aws.access.key.id"), required(settings, "aws.secret.access.key"));
        client = S3Client.builder()
            .endpointOverride(URI.create(required(settings, "s3.endpoint.url")))
            .region(Region.of(required(settings, "s3.region")))
            .credentialsProvider(() -> keys)
            .serviceConfiguration(s3 -> s3.pathStyleAccessEnabled(true).checksumValidationEnabled(false).chunkedEncodingEnabled(false))
            .build();
    }

    private static String required(Map<String, ?> settings, String name) {
        return Objects.requireNonNull(settings.get(name), "rsm.config.storage." + name + " is not set").toString();
    }

    @Override
    public long upload(InputStream source, ObjectKey key) throws StorageBackendException {
        byte[] buffer = buffers.get();
        try {
            int length = source.readNBytes(buffer, 0, buffer.length);
            if (length == buffer.length) {
                return uploadParts(source, key.value(), buffer);
            }
            client.putObject(r -> r.bucket(bucket).key(key.value()), body(buffer, length));
            return length;
        } catch (IOException | SdkException e) {
            throw new StorageBackendException("cannot upload " + key, e);
        }
    }

    /** Uploads the full buffer, and then the rest of the source. */
    private long uploadParts(InputStream source, String key, byte[] buffer) throws IOException {
        String id = client.createMultipartUpload(r -> r.bucket(bucket).key(key)).uploadId();
        try {
            var parts = new ArrayList<CompletedPart>();
            long total = 0;
            for (int length = buffer.length; length > 0; length = source.readNBytes(buffer, 0, buffer.length)) {
                int number = parts.size() + 1;
                String tag = client.uploadPart(r -> r.bucket(bucket).key(key).uploadId(id).partNumber(number), body(buffer, length)).eTag();
                parts.add(CompletedPart.builder().partNumber(number).eTag(tag).build());
                total += length;
            }
            client.completeMultipartUpload(r -> r.bucket(bucket).key(key).uploadId(id).multipartUpload(u -> u.parts(parts)));
            return total;
        } catch (IOException | SdkException e) {
            client.abortMultipartUpload(r -> r.bucket(bucket).key(key).uploadId(id));
            throw e;
        }
    }

    /** Returns a body that does not copy the buffer. */
    private static RequestBody body(byte[] buffer, int length) {
        return RequestBody.fromContentProvider(() -> new ByteArrayInputStream(buffer, 0, length), length, "application/octet-stream");
    }

    @Override
    public InputStream fetch(ObjectKey key) throws StorageBackendException {
        return download(key, null);
    }

    @Override
    public InputStream fetch(ObjectKey key, BytesRange range) throws StorageBackendException {
        return range.isEmpty() ? InputStream.nullInputStream() : download(key, "bytes=" + range.firstPosition() + "-" + range.lastPosition());
    }

    private InputStream download(ObjectKey key, String range) throws StorageBackendException {
        try {
            return client.getObject(r -> r.bucket(bucket).key(key.value()).range(range));
        } catch (NoSuchKeyException e) {
            throw new KeyNotFoundException(this, key, e);
        } catch (SdkException e) {
            throw new StorageBackendException("cannot download " + key, e);
        }
    }

    @Override
    public void delete(ObjectKey key) throws StorageBackendException {
        try {
            client.deleteObject(r -> r.bucket(bucket).key(key.value()));
        } catch (SdkException e) {
            throw new StorageBackendException("cannot delete " + key, e);
        }
    }
}
