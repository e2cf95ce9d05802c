"""Scripts that reproduce the measurements in the documentation: ablations, accuracy, speed and scaling."""
