import org.apache.rocketmq.store.ha.DefaultHAService;

/**
 * Keeps a broker of RocketMQ from opening its port for replicas. That port ignores bindAddress and is
 * open on all addresses. The measured broker has no replicas.
 */
public class NoReplicas extends DefaultHAService {
    @Override
    public void start() {}

    @Override
    public void shutdown() {}
}
