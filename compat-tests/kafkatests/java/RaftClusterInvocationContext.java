package org.apache.kafka.common.test.junit;

import java.util.List;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.Extension;
import org.junit.jupiter.api.extension.TestTemplateInvocationContext;

/**
 * Gives one variant of a test its cluster. Kafka's test kit has a class of this name, which starts
 * Kafka. This one comes earlier in the class path.
 */
public final class RaftClusterInvocationContext implements TestTemplateInvocationContext {
    private final ClusterConfig config;
    private final boolean combined;

    public RaftClusterInvocationContext(String name, ClusterConfig config, boolean combined) {
        this.config = config;
        this.combined = combined;
    }

    @Override
    public List<Extension> getAdditionalExtensions() {
        GracchusCluster cluster = new GracchusCluster(config, combined ? Type.CO_KRAFT : Type.KRAFT);
        ExecutionCondition chosen = context -> {
            // Many tests run with KRaft's controllers inside and outside of the brokers. For us that is one cluster.
            boolean twin = combined && config.clusterTypes().contains(Type.KRAFT);
            return !twin && Runner.isChosen(context.getRequiredTestMethod().getName())
                ? ConditionEvaluationResult.enabled("chosen")
                : ConditionEvaluationResult.disabled("not chosen");
        };
        BeforeEachCallback start = context -> {
            if (config.isAutoStart()) {
                cluster.start();
            }
        };
        AfterTestExecutionCallback stop = context -> cluster.stop();
        return List.of(chosen, start, stop, new ClusterInstanceParameterResolver(cluster));
    }
}
