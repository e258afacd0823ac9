/** Draws a Mermaid diagram in the browser, and again when the reader changes to light or dark. */

import { useData, withBase } from 'vitepress'
import { h, onMounted, ref, watch } from 'vue'

/** A diagram shrinks to fit, but its text of 16 px only to 11 px. A wider one scrolls sideways. */
const SCALE_MIN = 11 / 16

const LIGHT = {
  page: '#ffffff',
  box: '#eef0ff',
  border: '#8b86ee',
  text: '#3c3c43',
  note: '#fdf6dd',
}
const DARK = {
  page: '#1b1b1f',
  box: '#2b2c48',
  border: '#7c81d6',
  text: '#dfdfd6',
  note: '#3a3524',
}

let loading
let count = 0

function loadMermaid() {
  loading ??= new Promise((resolve, reject) => {
    const script = document.createElement('script')
    script.src = withBase('/mermaid.js')
    script.onload = () => resolve(window.mermaid)
    script.onerror = () => reject(new Error(`${script.src} did not load. Reload the page.`))
    document.head.append(script)
  })
  return loading
}

/** Returns a diagram as SVG. */
async function draw(source, darkMode) {
  // Mermaid measures the labels, so it needs their font.
  const [mermaid] = await Promise.all([loadMermaid(), document.fonts.ready])
  const { page, box, border, text, note } = darkMode ? DARK : LIGHT
  const { fontFamily } = getComputedStyle(document.body)
  mermaid.initialize({
    startOnLoad: false,
    suppressErrorRendering: true,
    theme: 'base',
    // The default look adds shadows, and borders that fade to a color outside of the palette.
    look: 'classic',
    fontFamily,
    themeVariables: {
      darkMode,
      fontFamily,
      background: page,
      edgeLabelBackground: page,
      clusterBkg: page,
      clusterBorder: border,
      actorLineColor: `${border}55`,
      primaryColor: box,
      primaryBorderColor: border,
      primaryTextColor: text,
      lineColor: text,
      noteBkgColor: note,
      noteTextColor: text,
    },
    flowchart: {
      minNodeWidth: 0,
      wrappingWidth: 200,
      nodeSpacing: 24,
      rankSpacing: 36,
      padding: 10,
      subGraphTitleMargin: { top: 4, bottom: 10 },
    },
    sequence: {
      mirrorActors: false,
      wrap: true,
      width: 130,
      height: 44,
      actorMargin: 36,
      diagramMarginX: 4,
    },
  })
  return (await mermaid.render(`diagram-${count++}`, source)).svg
}

/** Shows a diagram, without pushing the heading that a link has led to out of the window. */
function insert(element, html) {
  const heading = document.getElementById(decodeURIComponent(location.hash.slice(1)))
  const top = heading?.getBoundingClientRect().top
  element.innerHTML = html
  const svg = element.querySelector('svg')
  svg.style.minWidth = `${svg.viewBox.baseVal.width * SCALE_MIN}px`
  if (top > -1 && top < innerHeight) scrollBy(0, heading.getBoundingClientRect().top - top)
}

/** The component. Its `source` is encoded as a part of a URI. */
export const MermaidDiagram = {
  props: ['source'],
  setup(props) {
    const { isDark } = useData()
    const figure = ref()
    async function update() {
      const element = figure.value
      try {
        insert(element, await draw(decodeURIComponent(props.source), isDark.value))
      } catch (error) {
        element.textContent = `Could not draw this diagram: ${error.message}`
      }
    }
    onMounted(update)
    watch(isDark, update)
    return () => h('figure', { ref: figure, class: 'diagram', tabindex: 0 })
  },
}
