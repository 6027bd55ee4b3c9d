// Makes the sidebars from the manual's own lists of pages, so that no second list has to be kept.

import type { DefaultTheme } from 'vitepress'

import { CONTENTS, linkedFile, read, sitePathOf } from './sources.ts'

type Item = DefaultTheme.SidebarItem

const REFERENCE = 'docs/reference/README.md'

export function sidebars(): DefaultTheme.SidebarMulti {
  return { '/': manualSidebar(), '/docs/reference/': referenceSidebar() }
}

/** Each list item that begins with a link is an entry. An indented item belongs to the entry above it. */
function manualSidebar(): Item[] {
  return partsOf(CONTENTS)
    .slice(1)
    .map(({ title, text }) => {
      const items: Item[] = []
      for (const [, indent, name, target] of text.matchAll(/^( *)- \[(.+?)\]\((.+?)\)/gm)) {
        const item = { text: labelOf(name!), link: routeOf(CONTENTS, target!) }
        const parent = indent === '' ? undefined : items.at(-1)
        if (parent === undefined) items.push(item)
        else parent.items = [...(parent.items ?? []), item]
      }
      return { text: title, collapsed: true, items }
    })
}

/** The reference's index links to its pages from within sentences, so each entry is named by its page's title. */
function referenceSidebar(): Item[] {
  const parts = partsOf(REFERENCE).map(({ title, text }) => {
    const targets = Array.from(text.matchAll(/\]\((\w[\w/.-]*\.md)/g), ([, target]) => target!)
    const items = [...new Set(targets)].map((target) => ({
      text: partsOf(linkedFile(REFERENCE, target)!)[0]!.title,
      link: routeOf(REFERENCE, target),
    }))
    return { text: title, collapsed: true, items }
  })
  return [{ text: 'Back to the manual', link: '/docs/' }, ...parts]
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
