/** Makes VitePress read plain GitHub Markdown, without Vue's syntax and without HTML. */

import { slug } from 'github-slugger'

/** A table with a cell of more characters than this holds sentences, not figures or labels. */
const LABEL_LENGTH_MAX = 60

/** Shows `{{ }}` as text. Vue would evaluate it. */
function escapeBraces({ renderer: { rules } }) {
  for (const name of ['text', 'code_inline']) {
    const render = rules[name]
    rules[name] = (...args) => render(...args).replace(/\{(?=\{)/g, '&#123;')
  }
}

/** Accepts the empty anchors that TypeDoc puts into rows. All other HTML is shown as text. */
function keepAnchors(md) {
  const anchor = /<a id="[\w-]+"><\/a>/y
  md.inline.ruler.push('empty-anchor', (state, isSilent) => {
    anchor.lastIndex = state.pos
    const [html] = anchor.exec(state.src) ?? []
    if (html === undefined) return false
    if (!isSilent) state.push('html_inline', '', 0).content = html
    state.pos += html.length
    return true
  })
}

/** Shows indented code like a fenced block, which scrolls if it is too wide. */
function fenceIndentedCode(md) {
  md.core.ruler.push('fence-indented-code', ({ tokens }) => {
    for (const token of tokens) if (token.type === 'code_block') token.type = 'fence'
  })
}

/** Passes each `mermaid` block to the theme's component. */
function drawDiagrams({ renderer: { rules } }) {
  const render = rules.fence
  rules.fence = (tokens, index, ...rest) =>
    tokens[index].info.trim() === 'mermaid'
      ? `<MermaidDiagram source="${encodeURIComponent(tokens[index].content)}" />`
      : render(tokens, index, ...rest)
}

/** Marks tables of sentences and labels their cells, so that a phone can show rows as blocks. */
function labelCells(md) {
  md.core.ruler.push('label-cells', ({ tokens }) => {
    let body, labels, column
    for (const [index, token] of tokens.entries()) {
      const readCell = () => tokens[index + 1].children.map(({ content }) => content).join('')
      if (token.type === 'table_open') labels = []
      else if (token.type === 'th_open') labels.push(readCell())
      else if (token.type === 'tbody_open') body = token
      else if (token.type === 'tr_open') column = 0
      else if (token.type === 'td_open') {
        token.attrSet('data-label', labels[column++])
        if (readCell().length <= LABEL_LENGTH_MAX) continue
        token.attrSet('class', 'long')
        body.attrSet('class', 'sentences')
      }
    }
  })
}

/** VitePress's option `markdown`. */
export const MARKDOWN = {
  html: false,
  attrs: { disable: true },
  anchor: { slugify: (title) => slug(title) },
  languageAlias: { haproxy: 'ini' },
  languages: ['ini'],
  config: (md) =>
    md.use(escapeBraces).use(keepAnchors).use(fenceIndentedCode).use(drawDiagrams).use(labelCells),
}
