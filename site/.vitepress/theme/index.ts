import type { Theme } from "vitepress";
// The fonts of the system: nothing to load.
import theme from "vitepress/theme-without-fonts";
import { defineAsyncComponent, defineComponent, h, onBeforeUnmount, onMounted, ref } from "vue";
import "./style.css";

/**
 * The layout `simulation` is an empty element that Preact fills. Only a page with this layout loads the
 * script.
 */
const simulation = defineAsyncComponent(async () => {
  const { show } = await import("../../simulation/simulation.tsx");
  return defineComponent(() => {
    const element = ref<HTMLElement>();
    let remove: (() => void) | undefined;
    onMounted(() => {
      remove = element.value && show(element.value);
    });
    onBeforeUnmount(() => remove?.());
    return () => h("main", { ref: element });
  });
});

export default {
  extends: theme,
  enhanceApp({ app }) {
    app.component("simulation", simulation);
  },
} satisfies Theme;
