"""Table layouts that the page, the terminal, Markdown and LaTeX share."""
