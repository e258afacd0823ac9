/** Prints the HTML that the site makes of the Markdown in its argument, without a whole build. */

import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { MARKDOWN } from '../../../site/markdown.mjs'

const require = createRequire(resolve('site/package.json'))
const markdown = await require('vitepress').createMarkdownRenderer('.', MARKDOWN)
const app = require('vue').createSSRApp({ template: markdown.render(process.argv[2]) })
console.log(await require('vue/server-renderer').renderToString(app))
