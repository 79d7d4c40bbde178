package local.rollcall.spring;

import java.lang.reflect.Field;
import java.util.function.UnaryOperator;
import org.springframework.util.MethodInvoker;
import org.springframework.util.ReflectionUtils;

/** Accesses the private fields of Spring's requests. An application's own classes are skipped. */
final class Reflect {
  private Reflect() {}

  /** Returns null if there is no such field. */
  static Object field(Object target, String name) {
    Field field = find(target, name);
    return field == null ? null : ReflectionUtils.getField(field, target);
  }

  static <T> void replace(Object target, String name, Class<T> type, UnaryOperator<T> change) {
    Object value = field(target, name);
    if (type.isInstance(value)) {
      ReflectionUtils.setField(find(target, name), target, change.apply(type.cast(value)));
    }
  }

  static void call(Object target, String method, Object... arguments) {
    var invoker = new MethodInvoker();
    invoker.setTargetObject(target);
    invoker.setTargetMethod(method);
    invoker.setArguments(arguments);
    try {
      invoker.prepare();
      invoker.invoke();
    } catch (ReflectiveOperationException e) {
      ReflectionUtils.handleReflectionException(e);
    }
  }

  private static Field find(Object target, String name) {
    Field field = ReflectionUtils.findField(target.getClass(), name);
    return field != null
            && field.getDeclaringClass().getName().startsWith("org.springframework.")
            && field.trySetAccessible()
        ? field
        : null;
  }
}
