import path from 'node:path'

import { slug } from 'github-slugger'
import { defineConfig } from 'vitepress'

import { readAsGitHost } from './markdown.ts'
import { sidebars } from './sidebar.ts'
import { copySources } from './sources.ts'

const dist = path.resolve(import.meta.dirname, '../dist')
/** The path below which the site is served, such as `/tsq/`. */
const base = `/${process.env['TSQ_SITE_BASE'] ?? ''}/`.replaceAll(/\/+/g, '/')

/** Alert rules name pages by their Markdown files. A host answers those with the site's 404 page, which then redirects. */
const REDIRECT_MARKDOWN = String.raw`if (location.pathname.endsWith('.md'))
  location.replace(location.pathname.replace(/README\.md$/, '').replace(/\.md$/, '.html') + location.hash)`

copySources(path.join(dist, 'sources'))

export default defineConfig({
  title: 'tsq',
  description: 'The manual of tsq, a message platform for background jobs and events',
  base,
  srcDir: path.join(dist, 'sources'),
  outDir: path.join(dist, 'www'),
  cacheDir: path.join(dist, 'cache'),
  // Keeps the sidebars and the list of pages out of each page's HTML.
  metaChunk: true,
  head: [
    ['link', { rel: 'icon', type: 'image/svg+xml', href: `${base}icon.svg` }],
    ['script', {}, REDIRECT_MARKDOWN],
  ],
  markdown: {
    anchor: { slugify: (heading) => slug(heading) },
    // It would remove text such as `{name}` from the end of a line.
    attrs: { disable: true },
    theme: { light: 'github-light-default', dark: 'github-dark-default' },
    languageAlias: { mjs: 'js' },
    config: readAsGitHost,
  },
  themeConfig: {
    logo: '/icon.svg',
    nav: [
      { text: 'Contents', link: '/docs/' },
      { text: 'Reference', link: '/docs/reference/' },
      { text: 'Changelog', link: '/CHANGELOG' },
    ],
    sidebar: sidebars(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        // VitePress sends these functions to the browser as text, so they cannot use anything outside themselves.
        miniSearch: {
          options: {
            // A result must have every word of the query, so the filler words of a question are left out.
            processTerm: (word: string) =>
              /^(?:an?|the|is|are|do|does|can|how|what|why|i|my|to|of)$/i.test(word)
                ? null
                : word.toLowerCase(),
          },
          searchOptions: {
            combineWith: 'AND',
            // Guides come first, and pages for contributors and about past releases last.
            boostDocument: (id: string) => {
              if (/\/docs\/(?:guides\/|[^/]*$)/.test(id)) return 2
              return id.includes('/docs/reference/') ? 1 : 0.4
            },
          },
        },
      },
    },
  },
  // Mermaid and the search index are large, but load only when they are used.
  vite: { build: { chunkSizeWarningLimit: 4000 } },
})
