// Makes VitePress read the Markdown that is written for a Git host.

import path from 'node:path'

import type { MarkdownEnv, MarkdownRenderer } from 'vitepress'

import { linkedFile, sitePathOf } from './sources.ts'

type Token = ReturnType<MarkdownRenderer['parse']>[number]

const TAB_NAMES: Readonly<Record<string, string>> = {
  ts: 'Node',
  js: 'Node',
  mjs: 'Node',
  python: 'Python',
  go: 'Go',
  java: 'Java',
  sh: 'Shell',
  bash: 'Shell',
  sql: 'SQL',
}

export function readAsGitHost(md: MarkdownRenderer): void {
  md.core.ruler.push('git-host', ({ tokens, env }) => {
    const { relativePath: page } = env as Partial<MarkdownEnv>
    // VitePress also renders fragments, such as a title, which belong to no page.
    if (page === undefined) return
    groupTabs(tokens, page)
    for (const token of tokens) {
      if (token.type === 'html_block') token.content = withThemedPictures(token.content)
      if (token.children !== null) redirectLinks(token.children, page)
    }
  })
  keepBraces(md, 'text')
  keepBraces(md, 'code_inline')
  drawDiagrams(md)
}

/** Turns the code blocks between `<!-- tabs -->` and `<!-- /tabs -->` into one of VitePress's code groups. */
function groupTabs(tokens: readonly Token[], page: string): void {
  let names: Set<string> | undefined
  for (const token of tokens) {
    const comment = token.type === 'html_block' ? token.content.trim() : undefined
    if (names === undefined) {
      if (comment !== '<!-- tabs -->') continue
      names = new Set()
      Object.assign(token, { type: 'container_code-group_open', nesting: 1 })
    } else if (comment === '<!-- /tabs -->') {
      names = undefined
      Object.assign(token, { type: 'container_code-group_close', nesting: -1 })
    } else {
      const name = TAB_NAMES[token.info] ?? token.info
      if (token.type !== 'fence' || name === '' || names.has(name)) {
        const place = `${page}:${(token.map?.[0] ?? 0) + 1}`
        throw new Error(
          `${place}: tabs must hold one code block for each language, and nothing else`,
        )
      }
      names.add(name)
      token.info += ` [${name}]`
    }
  }
  if (names !== undefined) throw new Error(`${page}: <!-- /tabs --> is missing`)
}

/** Points relative links at the site's copies. A link to a folder without a README becomes plain text. */
function redirectLinks(tokens: readonly Token[], page: string): void {
  for (const [i, token] of tokens.entries()) {
    const link = token.type === 'link_open' ? token.attrGet('href') : null
    if (link === null || /^(?:#|\w+:)/.test(link)) continue
    const [target = '', anchor] = link.split('#')
    const file = linkedFile(page, target)
    if (file === undefined) {
      token.hidden = true
      tokens.slice(i).find(({ type }) => type === 'link_close')!.hidden = true
      token.attrs = null
      continue
    }
    const href = `./${path.posix.relative(path.posix.dirname(page), sitePathOf(file))}`
    token.attrSet('href', anchor === undefined ? href : `${href}#${anchor}`)
    // Without a target, VitePress's router would look for a page.
    if (!file.endsWith('.md')) token.attrSet('target', '_blank')
  }
}

/** A `<picture>` follows the system's colour scheme. The site has its own switch, so it gets an image for each scheme. */
function withThemedPictures(html: string): string {
  return html.replaceAll(
    /<picture>.*?srcset="(.+?)".*?<img src="(.+?)"(.*?)\/?>\s*<\/picture>/gs,
    '<p><img class="only-dark" src="./$1"$3><img class="only-light" src="./$2"$3></p>',
  )
}

/** Vue would evaluate `{{due}}`. */
function keepBraces(md: MarkdownRenderer, rule: 'text' | 'code_inline'): void {
  const render = md.renderer.rules[rule]!
  md.renderer.rules[rule] = (...args) => render(...args).replaceAll('{{', '&#123;&#123;')
}

function drawDiagrams(md: MarkdownRenderer): void {
  const render = md.renderer.rules.fence!
  md.renderer.rules.fence = (tokens, i, ...rest) => {
    const { info, content } = tokens[i]!
    if (info !== 'mermaid') return render(tokens, i, ...rest)
    return `<MermaidDiagram source="${encodeURIComponent(content)}" />\n`
  }
}
