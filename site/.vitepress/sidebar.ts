// Makes the sidebars from the manual's own lists of pages, so that no second list has to be kept.

import type { DefaultTheme } from 'vitepress'

import { CONTENTS, linkedFile, read, sitePathOf } from './sources.ts'

type Item = DefaultTheme.SidebarItem

/** The folders that have a sidebar of their own, made from their README. */
const INDEXED = ['docs/reference', 'docs/guides/companions', 'docs/dev']

export function sidebars(): DefaultTheme.SidebarMulti {
  const indexed = INDEXED.map(
    (folder) => [`/${folder}/`, indexSidebar(`${folder}/README.md`)] as const,
  )
  return { '/': manualSidebar(), ...Object.fromEntries(indexed) }
}

/** Each list item that begins with a link is an entry. */
function manualSidebar(): Item[] {
  return partsOf(CONTENTS)
    .slice(1)
    .map(({ title, text }) => {
      const items = Array.from(text.matchAll(/^- \[(.+?)\]\((.+?)\)/gm), ([, name, target]) => ({
        text: labelOf(name!),
        link: routeOf(CONTENTS, target!),
      }))
      return { text: title, collapsed: true, items }
    })
}

/** An index links to its pages from within sentences, so each entry is named by its page's title. */
function indexSidebar(index: string): Item[] {
  const parts = partsOf(index).map(({ title, text }) => {
    const targets = Array.from(text.matchAll(/\]\(([\w/.-]+\.md)/g), ([, target]) => target!)
    const items = [...new Set(targets)].map((target) => ({
      text: partsOf(linkedFile(index, target)!)[0]!.title,
      link: routeOf(index, target),
    }))
    return { text: title, collapsed: true, items }
  })
  return [
    { text: 'Back to the manual', link: '/docs/' },
    ...parts.filter(({ items }) => items.length > 0),
  ]
}

/** Splits a page at its title and at each `##` heading. */
function partsOf(page: string): { title: string; text: string }[] {
  const [, ...parts] = read(page).split(/^##? /m)
  return parts.map((text) => ({ title: labelOf(text.split('\n', 1)[0]!), text }))
}

/** VitePress reads a label as HTML. */
function labelOf(markdown: string): string {
  return markdown.replaceAll(/[`\\]/g, '').replaceAll('<', '&lt;')
}

function routeOf(page: string, link: string): string {
  const [target, anchor] = link.split('#')
  const file = linkedFile(page, target!)
  if (file === undefined) throw new Error(`${page} lists ${link}, which is not a page`)
  const route = sitePathOf(file).replace(/(?:(?<=^|\/)index)?\.md$/, '')
  return anchor === undefined ? `/${route}` : `/${route}#${anchor}`
}
