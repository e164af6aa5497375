# The workflows pin each action to a commit, which only these pull requests move.
version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
