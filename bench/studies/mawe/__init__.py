"""The study behind the cards of `mawe` and `mawe_fast`: pretrained RAFT on labelled real videos."""
