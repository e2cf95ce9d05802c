"""The GPU memory of the models in Table 1, from a simulation that needs neither weights nor a GPU."""
