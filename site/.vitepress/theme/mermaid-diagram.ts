// Draws a diagram in the site's colour scheme. Mermaid is large, so only a page with a diagram loads it.

import { useData } from 'vitepress'
import { defineComponent, h, onMounted, ref, watch } from 'vue'

/** A diagram shrinks to fit a narrow screen, but its text must stay readable. Below this scale it scrolls instead. */
const LEAST_SCALE = 0.65

let drawings = 0

async function draw(source: string, isDark: boolean): Promise<string> {
  const { default: mermaid } = await import('mermaid')
  // Mermaid measures the labels, so their font must have arrived.
  await document.fonts.ready
  const { fontFamily, backgroundColor } = getComputedStyle(document.body)
  mermaid.initialize({
    startOnLoad: false,
    suppressErrorRendering: true,
    theme: isDark ? 'dark' : 'neutral',
    themeVariables: { edgeLabelBackground: backgroundColor },
    fontFamily,
    flowchart: { nodeSpacing: 24, rankSpacing: 40, padding: 10 },
    sequence: { width: 110, actorMargin: 24, diagramMarginX: 8, mirrorActors: false, wrap: true },
  })
  const { svg } = await mermaid.render(`diagram-${++drawings}`, source)
  return svg.replace(
    /max-width: ?([\d.]+)px;/,
    (rule, width: string) => `${rule} min-width: ${Number(width) * LEAST_SCALE}px;`,
  )
}

export const MermaidDiagram = defineComponent({
  props: { source: { type: String, required: true } },
  setup(props) {
    const { isDark } = useData()
    const svg = ref('')
    const failure = ref('')
    async function redraw(): Promise<void> {
      const source = decodeURIComponent(props.source)
      try {
        svg.value = await draw(source, isDark.value)
        failure.value = ''
      } catch (error) {
        failure.value = `This diagram could not be drawn. ${String(error)}\n\n${source}`
      }
    }
    onMounted(redraw)
    watch(isDark, redraw)
    return () =>
      failure.value === ''
        ? h('div', { class: 'diagram', tabindex: 0, innerHTML: svg.value })
        : h('pre', { class: 'diagram' }, failure.value)
  },
})
