version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /test, /site, /site/types, /scripts/bench]
    schedule:
      interval: weekly
    # A hijacked release is usually withdrawn within days.
    cooldown:
      default-days: 7
    # One pull request, because Wrangler, Miniflare, Vite and Vitest must match across these folders.
    groups:
      packages:
        update-types: [minor, patch]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
