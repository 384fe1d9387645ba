package org.apache.kafka.common.test.junit;

import java.util.HashMap;
import java.util.Map;
import org.mockito.Mockito;
import org.mockito.invocation.InvocationOnMock;
import org.mockito.stubbing.Answer;

/**
 * Takes the place of an object inside of Kafka's broker. It has results for the methods that it was
 * given. Other methods throw, so no test passes because of an invented value.
 */
final class StandIn implements Answer<Object> {
    private final Map<String, Answer<?>> methods = new HashMap<>();

    /** Sets what a method does. If the result is a StandIn, it gets the method's return type. */
    StandIn on(String method, Answer<?> answer) {
        methods.put(method, answer);
        return this;
    }

    /** Sets the constant result of a method. */
    StandIn with(String method, Object result) {
        return on(method, call -> result);
    }

    <T> T as(Class<T> type) {
        return Mockito.mock(type, Mockito.withSettings().stubOnly().defaultAnswer(this));
    }

    @Override
    public Object answer(InvocationOnMock call) throws Throwable {
        String name = call.getMethod().getName();
        String owner = call.getMethod().getDeclaringClass().getSimpleName();
        if (name.equals("toString")) {
            return "a stand-in";
        }
        if (!methods.containsKey(name)) {
            throw new UnsupportedOperationException("only Kafka has " + owner + "." + name);
        }
        Object result = methods.get(name).answer(call);
        return result instanceof StandIn inner ? inner.as(call.getMethod().getReturnType()) : result;
    }
}
