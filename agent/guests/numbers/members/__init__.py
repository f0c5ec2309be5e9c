"""What members ask each other before they change the table of numbers."""
